using System.Net;
using System.Security.Authentication;
using Amazon.Runtime;
using Amazon.S3;

namespace Granary.Backup.Targets;

/// <summary>Explains why an S3 request failed, without repeating a credential.</summary>
internal static class S3Failure
{
    public const string TimedOut = "the server did not respond in time";

    private static readonly string[] Variables = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN", "AWS_REGION"];

    public static string Describe(BackupUrl url, Exception exception)
    {
        // Such a value fails in several ways, and the error about an invalid header may quote it.
        if (Array.Find(Variables, HasStrayWhitespace) is { } variable)
        {
            return $"{variable} contains a newline, or starts or ends with a space: remove it. "
                + "`echo` adds a newline to a secret, and `printf %s` does not";
        }

        return url.Bucket.EndsWith("--x-s3", StringComparison.Ordinal)
            ? $"{Cause(url, exception)}. Directory buckets are not supported: use a general purpose bucket"
            : Cause(url, exception);
    }

    private static bool HasStrayWhitespace(string variable) =>
        Environment.GetEnvironmentVariable(variable) is { } value && (value != value.Trim() || value.Any(char.IsControl));

    // The messages about rejected credentials are not repeated, because some servers quote the key ID or the token in them.
    private static string Cause(BackupUrl url, Exception exception) => exception switch
    {
        AmazonS3Exception { ErrorCode: "NoSuchBucket" } => $"the bucket {url.Bucket} does not exist: create it first",
        AmazonS3Exception { ErrorCode: "PermanentRedirect" or "AuthorizationHeaderMalformed" } =>
            "the bucket is in another region: add ?region=NAME to the URL, or set AWS_REGION",
        AmazonServiceException { ErrorCode: { Length: > 0 } code, StatusCode: var status }
            when status is HttpStatusCode.Forbidden or HttpStatusCode.Unauthorized || code.Contains("Token", StringComparison.Ordinal) =>
            $"access was denied ({code}): check the credentials, their permissions for the bucket, and this machine's clock",
        AmazonS3Exception { ErrorCode: { Length: > 0 } code } => $"{exception.Message} ({code})",
        _ when exception.GetBaseException() is AuthenticationException handshake => OfHandshake(handshake.Message),
        AmazonClientException or AmazonServiceException
            when exception.Message.Contains("credentials", StringComparison.OrdinalIgnoreCase) =>
            "no usable AWS credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or provide a profile or a role",
        AmazonClientException when exception.Message.Contains("RegionEndpoint", StringComparison.Ordinal) =>
            "the region is unknown: add ?region=NAME to the URL, or set AWS_REGION",
        OperationCanceledException or TimeoutException => TimedOut,
        _ => exception.GetBaseException().Message,
    };

    // .NET reports the reason only in the message, as the name of an enum value.
    private static string OfHandshake(string message)
    {
        if (message.Contains("NameMismatch", StringComparison.Ordinal))
        {
            return "the server's certificate is not valid for that host: use a name that the certificate lists as the endpoint";
        }

        if (message.Contains("UntrustedRoot", StringComparison.Ordinal) || message.Contains("PartialChain", StringComparison.Ordinal))
        {
            return "the server's certificate is signed by an unknown CA: set SSL_CERT_FILE to a PEM file with that CA";
        }

        return message.Contains("NotTimeValid", StringComparison.Ordinal)
            ? "the server's certificate has expired or is not yet valid: renew it, or correct this machine's clock"
            : $"the TLS handshake failed: {message} If the server does not use TLS, write its endpoint with http://";
    }
}
