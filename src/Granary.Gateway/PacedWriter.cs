using System.Buffers;

namespace Granary.Gateway;

/// <summary>
/// The target of an encoder that writes a message of a stream in chunks, and waits for the client between them. The encoded message never
/// exists as a whole, so the watchers of a large value share its one copy, however many they are and however slowly they read.
/// </summary>
/// <remarks>A cached encoding would only add memory: gRPC sends a value as it is, and base64 costs about as much as a copy.</remarks>
/// <param name="target">Receives the bytes.</param>
/// <param name="sendBytes">The number of unsent bytes from which <see cref="SendIfFull"/> sends.</param>
/// <param name="send">Sends what the target holds, and waits while the client is not reading.</param>
internal sealed class PacedWriter(IBufferWriter<byte> target, int sendBytes, Func<ValueTask> send) : IBufferWriter<byte>
{
    /// <summary>How many bytes of a message an encoder may encode between two calls of <see cref="SendIfFull"/>.</summary>
    public const int ChunkBytes = 16 << 10;

    private long _writtenBytes;
    private long _sentBytes;

    /// <summary>Returns the length of an encoding without keeping it.</summary>
    public static async ValueTask<long> Measure(Func<PacedWriter, ValueTask> encode)
    {
        var scratch = new ArrayBufferWriter<byte>();
        var writer = new PacedWriter(scratch, sendBytes: 0, () =>
        {
            scratch.ResetWrittenCount();
            return default;
        });
        await encode(writer);
        return writer._writtenBytes;
    }

    /// <summary>Writes bytes of any length.</summary>
    public async ValueTask Copy(ReadOnlyMemory<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            // Without a size hint, Kestrel would split the bytes into blocks of 4 KiB.
            var chunk = bytes[..Math.Min(bytes.Length, 4 * ChunkBytes)];
            chunk.CopyTo(GetMemory(chunk.Length));
            Advance(chunk.Length);
            bytes = bytes[chunk.Length..];
            await SendIfFull();
        }
    }

    public Memory<byte> GetMemory(int sizeHint = 0) => target.GetMemory(sizeHint);

    public Span<byte> GetSpan(int sizeHint = 0) => target.GetSpan(sizeHint);

    public void Advance(int count)
    {
        _writtenBytes += count;
        target.Advance(count);
    }

    /// <summary>Sends the unsent bytes if there are enough. Memory that was obtained before this call must not be used after it.</summary>
    public ValueTask SendIfFull() => SendIfAtLeast(sendBytes);

    /// <summary>Yields the items that an encoder writes, and sends the unsent bytes whenever the next item is not ready.</summary>
    /// <remarks>
    /// Kestrel's HTTP/2 writer spins on a pool thread while a stream has unflushed bytes. If as many connections did that as there are
    /// CPUs, no thread would be left for the work that their encoders wait for, or for heartbeats.
    /// </remarks>
    public async IAsyncEnumerable<T> SendBeforeWaits<T>(IAsyncEnumerable<T> source)
    {
        await using var items = source.GetAsyncEnumerator();
        while (await MoveNext(items))
        {
            yield return items.Current;
        }
    }

    private async ValueTask<bool> MoveNext<T>(IAsyncEnumerator<T> items)
    {
        var next = items.MoveNextAsync();
        if (next.IsCompleted)
        {
            return await next;
        }

        // An enumerator must not be disposed of while it is moving, so a failed send waits for it too.
        var moving = next.AsTask();
        await Task.WhenAll(SendIfAtLeast(1).AsTask(), moving);
        return await moving;
    }

    private ValueTask SendIfAtLeast(int bytes)
    {
        if (_writtenBytes - _sentBytes < bytes)
        {
            return default;
        }

        _sentBytes = _writtenBytes;
        return send();
    }
}
