using Granary.Api.Calls;

namespace Granary.Gateway;

/// <summary>Writes the messages of a stream to the body of an HTTP response, at the client's pace.</summary>
internal static class StreamedBody
{
    /// <summary>How long a canceled write may still wait for the client. A client that reads then receives the call's status.</summary>
    public static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(2);

    // Kestrel holds a copy of this much for each stream whose client does not read.
    private const int FlushBytes = 64 << 10;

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

            await encode(new PacedWriter(http.Response.BodyWriter, FlushBytes, SendChunk));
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
            ProgressFeature.Report(http);
        }
    }

    private static async ValueTask Flush(HttpContext http, CancellationToken cancellationToken)
    {
        try
        {
            Task flushing = http.Response.BodyWriter.FlushAsync(http.RequestAborted).AsTask();
            await flushing.WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await flushing.WaitAsync(GracePeriod, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (!flushing.IsCompleted)
            {
                http.Abort();
                await flushing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw new OperationCanceledException(cancellationToken);
            }

            await flushing;
        }
        catch (Exception exception) when (exception is IOException || http.RequestAborted.IsCancellationRequested)
        {
            throw new CallerDisconnectedException(exception);
        }
    }
}
