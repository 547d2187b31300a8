using System.Diagnostics.CodeAnalysis;
using Amazon;
using Amazon.Runtime;
using Amazon.S3;
using Amazon.SecurityToken;

namespace Granary.Backup.Targets;

/// <summary>The AWS SDK's client for one URL. It makes blocking calls, and turns the SDK's failures into <see cref="IOException"/>s without credentials.</summary>
internal sealed class S3Connection(BackupUrl url) : IDisposable
{
    /// <summary>The timeout of one attempt of a request, and of one read from a response.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    // Servers other than AWS accept it unless they were given a region.
    private const string DefaultRegion = "us-east-1";

    private readonly Lock _gate = new();
    private AmazonS3Client? _client;

    public string Bucket => url.Bucket;

    // Created on first use, because finding the credentials and the region may fail or take long.
    private AmazonS3Client Client
    {
        get
        {
            lock (_gate)
            {
                return _client ??= new AmazonS3Client(Configure());
            }
        }
    }

    /// <summary>Makes a request, which the SDK retries if it fails for a transient reason.</summary>
    /// <exception cref="FileNotFoundException">The object does not exist.</exception>
    /// <exception cref="IOException">The request failed.</exception>
    public T Call<T>(Func<AmazonS3Client, Task<T>> request, CancellationToken cancellationToken)
    {
        try
        {
            return request(Client).GetAwaiter().GetResult();
        }
        catch (AmazonS3Exception exception) when (exception.ErrorCode == "NoSuchKey")
        {
            throw new FileNotFoundException(exception.Message);
        }
        catch (Exception exception)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new IOException($"{url}: {Describe(exception)}");
        }
    }

    public void Dispose() => _client?.Dispose();

    private static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    // The messages about rejected credentials are not repeated, because some servers quote the key ID or the token in them.
    private string Describe(Exception exception) => exception switch
    {
        AmazonS3Exception { ErrorCode: "NoSuchBucket" } => $"the bucket {url.Bucket} does not exist: create it first",
        AmazonS3Exception { ErrorCode: "PermanentRedirect" or "AuthorizationHeaderMalformed" } => "the bucket is in another region: add ?region=NAME to the URL, or set AWS_REGION",
        AmazonServiceException { ErrorCode: { Length: > 0 } code } failure when failure.StatusCode is System.Net.HttpStatusCode.Forbidden or System.Net.HttpStatusCode.Unauthorized
            || code.Contains("Token", StringComparison.Ordinal) => $"access was denied ({code}): check the credentials, their permissions for the bucket, and this machine's clock",
        AmazonS3Exception { ErrorCode: { Length: > 0 } code } => $"{exception.Message} ({code})",
        AmazonClientException or AmazonServiceException when exception.Message.Contains("credentials", StringComparison.OrdinalIgnoreCase) =>
            "no usable AWS credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or provide a profile or a role",
        AmazonClientException when exception.Message.Contains("RegionEndpoint", StringComparison.Ordinal) => "the region is unknown: add ?region=NAME to the URL, or set AWS_REGION",
        OperationCanceledException or TimeoutException => "the server did not respond in time",
        _ => exception.GetBaseException().Message,
    };

    // The SDK creates the client for roles by reflection. Its registry for native builds is process-wide, and does not pass on a role's source credentials.
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceConfig))]
    private AmazonS3Config Configure()
    {
        var config = new AmazonS3Config
        {
            Timeout = Timeout,
            ConnectTimeout = TimeSpan.FromSeconds(5),
            RetryMode = RequestRetryMode.Standard,

            // Many S3 servers reject the newer checksum trailers. The signature covers a hash of the content, and the objects have checksums of their own.
            RequestChecksumCalculation = RequestChecksumCalculation.WHEN_REQUIRED,
            ResponseChecksumValidation = ResponseChecksumValidation.WHEN_REQUIRED,
        };

        // The SDK's S3 client does not pick up these variables by itself, and would send the backup to AWS.
        var endpoint = url.Endpoint ?? (config.IgnoreConfiguredEndpointUrls ? null : Variable("AWS_ENDPOINT_URL_S3") ?? Variable("AWS_ENDPOINT_URL") ?? config.ServiceURL);
        if (endpoint is not null)
        {
            config.ServiceURL = endpoint;
            config.AuthenticationRegion = url.Region ?? Variable("AWS_REGION") ?? Variable("AWS_DEFAULT_REGION") ?? DefaultRegion;
        }
        else if (url.Region is not null)
        {
            config.RegionEndpoint = RegionEndpoint.GetBySystemName(url.Region);
        }

        config.ForcePathStyle = url.UsesPathStyle ?? endpoint is not null;
        return config;
    }
}
