using Amazon.Runtime;

namespace Granary.Backup.Targets;

/// <summary>Creates the AWS SDK's HTTP clients, with a timeout that includes the body of a response.</summary>
/// <remarks>
/// The SDK's own timeout ends with the headers. It then parses the body with blocking reads that no token cancels. So every body that it
/// parses is read into memory first. Only the content of an object is streamed, and <see cref="S3Download"/> times those reads.
/// </remarks>
public sealed class AwsHttpClients : HttpClientFactory
{
    /// <summary>S3 sends the headers of this response immediately, and the body once it has joined the parts of an upload.</summary>
    internal static readonly TimeSpan CompletionTimeout = TimeSpan.FromMinutes(15);

    // A page of a listing has up to 1000 names of up to 1 KiB, before escaping.
    private const int MaxParsedBytes = 16 << 20;

    /// <summary>
    /// Whether the SDK also assumes roles through these clients. That is a process-wide setting, so only the executable enables it.
    /// </summary>
    public static bool IsProcessDefault { get; set; }

    public override HttpClient CreateHttpClient(IClientConfig clientConfig) =>
        new(new BufferingHandler()) { Timeout = Timeout.InfiniteTimeSpan };

    public override string GetConfigUniqueString(IClientConfig clientConfig) => typeof(AwsHttpClients).FullName!;

    private sealed class BufferingHandler()
        : DelegatingHandler(new SocketsHttpHandler { AllowAutoRedirect = false, ConnectTimeout = TimeSpan.FromSeconds(5) })
    {
        protected override HttpResponseMessage Send(HttpRequestMessage request, CancellationToken cancellationToken) =>
            SendAsync(request, cancellationToken).GetAwaiter().GetResult();

        protected override async Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            timeout.CancelAfter(S3Connection.Timeout);
            HttpResponseMessage? response = null;
            try
            {
                response = await base.SendAsync(request, timeout.Token);
                var query = request.RequestUri!.Query;
                var isListing = query.Contains("list-type=") || query.Contains("uploads");
                if (response.IsSuccessStatusCode && request.Method == HttpMethod.Get && !isListing)
                {
                    return response;
                }

                if (response.IsSuccessStatusCode && request.Method == HttpMethod.Post && query.Contains("uploadId="))
                {
                    timeout.CancelAfter(CompletionTimeout);
                }

                await response.Content.LoadIntoBufferAsync(MaxParsedBytes, timeout.Token);
                return response;
            }
            catch (Exception exception)
            {
                response?.Dispose();
                if (exception is OperationCanceledException && !cancellationToken.IsCancellationRequested)
                {
                    // The SDK retries this type.
                    throw new IOException(S3Failure.TimedOut);
                }

                throw;
            }
        }
    }
}
