using System.IO.Pipelines;
using Granary.Grains.KeyRanges;

namespace Granary.Gateway;

/// <summary>
/// Sends large responses in chunks, at the client's pace. By default, Kestrel copies a whole message into pooled memory that it never releases, and then
/// considers the call complete. A response's reservation is disposed of with its call.
/// </summary>
internal static class LargeResponses
{
    /// <summary>The unsent bytes of a response from which a flush waits. With less, a snapshot stalls every few frames.</summary>
    public const int BufferBytes = 256 << 10;

    // Kestrel copies each write, and retains the memory for it.
    private const int ChunkBytes = 64 << 10;

    // Each flush passes through the thread pool's queue several times, so on a busy server their number determines the response's latency.
    // Kestrel holds a copy of the flushed bytes outside the response budget, so only a client that keeps up gets large flushes.
    private const int MinFlushBytes = BufferBytes;
    private const int MaxFlushBytes = 2 << 20;

    private static readonly TimeSpan SlowFlush = TimeSpan.FromSeconds(1);

    /// <summary>Writes a whole response body.</summary>
    /// <exception cref="OperationCanceledException">The client has disconnected, or was disconnected.</exception>
    public static Task Write(ReadOnlyMemory<byte> body, HttpContext http) =>
        Write([body], http.Response.BodyWriter, http, TimeProvider.System);

    /// <summary>Writes a whole response body. Each part is copied before the next one is requested.</summary>
    /// <exception cref="OperationCanceledException">The client has disconnected, or was disconnected.</exception>
    public static async Task Write(IEnumerable<ReadOnlyMemory<byte>> parts, PipeWriter writer, HttpContext http, TimeProvider time)
    {
        var (flushBytes, unflushedBytes) = (MinFlushBytes, 0);
        foreach (var chunk in parts.SelectMany(static part => PacedWriter.ChunksOf(part, ChunkBytes)))
        {
            // Without a size hint, Kestrel would split the body into blocks of 4 KiB.
            chunk.CopyTo(writer.GetMemory(chunk.Length));
            writer.Advance(chunk.Length);
            unflushedBytes += chunk.Length;
            if (unflushedBytes < flushBytes)
            {
                continue;
            }

            var start = time.GetTimestamp();
            if (!await Flush(writer, http, time))
            {
                return;
            }

            flushBytes = time.GetElapsedTime(start) < SlowFlush ? Math.Min(2 * flushBytes, MaxFlushBytes) : MinFlushBytes;
            unflushedBytes = 0;
        }

        if (unflushedBytes > 0)
        {
            await Flush(writer, http, time);
        }
    }

    // Returns false if the client accepts no more data. A client that takes long is disconnected if other responses are waiting for memory.
    private static async Task<bool> Flush(PipeWriter writer, HttpContext http, TimeProvider time)
    {
        var flushing = writer.FlushAsync(http.RequestAborted).AsTask();
        while (!flushing.IsCompleted)
        {
            await ((Task)flushing).WaitAsync(ResponseBudget.StallTimeout, time, http.RequestAborted)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            http.RequestAborted.ThrowIfCancellationRequested();
            if (!flushing.IsCompleted && http.RequestServices.GetRequiredService<ResponseBudget>().IsContended)
            {
                http.Abort();
                throw new OperationCanceledException("The client is not reading its response while other large responses wait for memory.");
            }
        }

        return !(await flushing).IsCompleted;
    }
}
