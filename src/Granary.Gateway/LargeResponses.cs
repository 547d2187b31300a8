using Granary.Grains.KeyRanges;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Gateway;

/// <summary>
/// Sends large responses in chunks, at the client's pace. By default, Kestrel copies a whole message into pooled memory that it never releases, and then
/// considers the call complete. A response's reservation is disposed of with its call.
/// </summary>
internal static class LargeResponses
{
    // Kestrel copies each write, and retains the memory for it.
    private const int ChunkBytes = 64 << 10;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    /// <summary>Writes a whole response body.</summary>
    public static async Task Write(ReadOnlyMemory<byte> body, HttpContext http)
    {
        for (var at = 0; at < body.Length; at += ChunkBytes)
        {
            var sending = http.Response.Body.WriteAsync(body.Slice(at, Math.Min(ChunkBytes, body.Length - at)), http.RequestAborted).AsTask();
            await WaitForChunk(sending, http);
            await sending;
        }
    }

    /// <summary>
    /// Waits until a chunk has been written. A client that reads nothing for a long time is disconnected if other responses are waiting for memory.
    /// </summary>
    /// <exception cref="OperationCanceledException">The client has disconnected, or was disconnected.</exception>
    public static async Task WaitForChunk(Task sending, HttpContext context)
    {
        while (!sending.IsCompleted)
        {
            await sending.WaitAsync(WaitTimeout, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            context.RequestAborted.ThrowIfCancellationRequested();
            if (!sending.IsCompleted && context.RequestServices.GetRequiredService<ResponseBudget>().WaitingCount > 0)
            {
                context.Abort();
                throw new OperationCanceledException("The client is not reading its response while other large responses wait for memory.");
            }
        }
    }
}
