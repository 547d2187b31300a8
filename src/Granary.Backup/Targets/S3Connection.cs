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

    // Three attempts, and the search for credentials, which may block without observing a token.
    private static readonly TimeSpan CallTimeout = 4 * Timeout;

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
    public T Call<T>(Func<AmazonS3Client, Task<T>> request, CancellationToken cancellationToken) =>
        Call(request, CallTimeout, cancellationToken);

    /// <summary>Makes a request with its own limit for all attempts together.</summary>
    public T Call<T>(Func<AmazonS3Client, Task<T>> request, TimeSpan timeout, CancellationToken cancellationToken)
    {
        // The SDK may block before it returns its task.
        var call = Task.Factory.StartNew(() => request(Client), cancellationToken, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        return Wait(() => call.Unwrap().WaitAsync(timeout, cancellationToken), cancellationToken);
    }

    /// <summary>Waits for an operation that has a timeout of its own, and reports its failure like that of a request.</summary>
    public T Wait<T>(Func<Task<T>> operation, CancellationToken cancellationToken)
    {
        try
        {
            return operation().GetAwaiter().GetResult();
        }
        catch (AmazonS3Exception exception) when (exception.ErrorCode == "NoSuchKey")
        {
            throw new FileNotFoundException(exception.Message);
        }
        catch (Exception exception)
        {
            cancellationToken.ThrowIfCancellationRequested();
            throw new IOException($"{url}: {S3Failure.Describe(url, exception)}");
        }
    }

    public void Dispose() => _client?.Dispose();

    private static string? Variable(string name) => Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    // The SDK creates the client for roles by reflection. Its registry for native builds is process-wide, and does not pass on a role's source credentials.
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceClient))]
    [DynamicDependency(DynamicallyAccessedMemberTypes.PublicConstructors, typeof(AmazonSecurityTokenServiceConfig))]
    private AmazonS3Config Configure()
    {
        if (AwsHttpClients.IsProcessDefault)
        {
            AWSConfigs.HttpClientFactory = new AwsHttpClients();
        }

        var config = new AmazonS3Config
        {
            HttpClientFactory = new AwsHttpClients(),
            RetryMode = RequestRetryMode.Standard,

            // Many S3 servers reject the newer checksum trailers. Uploads have a Content-MD5 instead.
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
