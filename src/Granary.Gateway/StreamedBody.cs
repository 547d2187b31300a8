using Granary.Api.Calls;

namespace Granary.Gateway;

/// <summary>Writes the messages of a stream to the body of an HTTP response, at the client's pace.</summary>
internal static class StreamedBody
{
    // How long a canceled write may still wait for the client. A client that reads then receives the call's status.
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(2);

    // Kestrel holds a copy of this much for each stream whose client does not read.
    private const int MinFlushBytes = 64 << 10;

    /// <summary>Writes and flushes one message. A failure aborts the response, because nothing can follow half a message.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled, or the client has disconnected.</exception>
    public static async Task Write(HttpContext http, Func<PacedWriter, ValueTask> encode, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        try
        {
            if (!http.Response.HasStarted)
            {
                await http.Response.StartAsync(http.RequestAborted);
            }

            var flushBytes = Math.Max(MinFlushBytes, http.Features.Get<PacingFeature>()?.FlushBytes() ?? 0);
            await encode(new PacedWriter(http.Response.BodyWriter, flushBytes, SendChunk));
            await Flush(http, cancellationToken);
        }
        catch
        {
            http.Abort();
            throw;
        }

        async ValueTask SendChunk()
        {
            await Flush(http, cancellationToken);
            PacingFeature.ReportProgress(http);
        }
    }

    /// <summary>
    /// Waits for a write that was started without the token. If that is canceled and the client still does not read, the response is
    /// aborted. gRPC clients resume after such a reset, whereas the reset that follows a canceled write is final for etcd's Go client.
    /// </summary>
    /// <exception cref="OperationCanceledException">The response was aborted.</exception>
    public static async ValueTask WaitForClient(HttpContext http, Task write, CancellationToken cancellationToken)
    {
        await write.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await write.WaitAsync(GracePeriod, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!write.IsCompleted)
        {
            http.Abort();
            await write.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new OperationCanceledException(cancellationToken);
        }

        await write;
    }

    private static async ValueTask Flush(HttpContext http, CancellationToken cancellationToken)
    {
        try
        {
            await WaitForClient(http, http.Response.BodyWriter.FlushAsync(http.RequestAborted).AsTask(), cancellationToken);
        }
        catch (Exception exception) when (exception is IOException || http.RequestAborted.IsCancellationRequested)
        {
            throw new CallerDisconnectedException(exception);
        }
    }
}
