using Granary.Api.Calls;
using Granary.Grains.Responses;

namespace Granary.Gateway;

/// <summary>Writes messages to the body of an HTTP response in chunks, at the client's pace.</summary>
/// <remarks>By itself, Kestrel would copy a whole message into pooled memory that it never releases.</remarks>
internal static class ResponseSender
{
    /// <summary>The unsent bytes of a response from which a flush waits. With less, a snapshot stalls every few frames.</summary>
    public const int BufferBytes = 256 << 10;

    // How long a canceled write may still wait for the client. A client that reads then receives the call's status.
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(2);

    /// <summary>Writes a whole body.</summary>
    public static Task Write(ReadOnlyMemory<byte> body, HttpContext http) => Write(http, target => target.Copy(body), default);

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

            var flushBytes = http.Features.Get<FlushBudget>()?.Bytes ?? BufferBytes;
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
            http.Features.Get<Stall>()?.RecordProgress();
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
