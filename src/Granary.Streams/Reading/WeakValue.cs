using System.Buffers;
using System.Runtime.InteropServices;
using Google.Protobuf;
using Granary.Protos;

namespace Granary.Streams.Reading;

/// <summary>A large value that the garbage collector may reclaim between two uses. The next use reads it again.</summary>
/// <remarks>An encoder waits for its client in the middle of a value. Otherwise each stalled client would hold a whole one.</remarks>
internal sealed class WeakValue : MemoryManager<byte>
{
    public const int MinBytes = 16 << 10;

    private readonly Lock _gate = new();
    private readonly Func<KeyValue> _read;
    private readonly WeakReference<byte[]> _bytes;

    private WeakValue(KeyValue first, Func<KeyValue> read)
    {
        _read = read;
        _bytes = new(BytesOf(first));
    }

    /// <summary>Returns a key-value that does not keep its value in memory, unless that is small.</summary>
    public static KeyValue? Detach(KeyValue? keyValue, Func<KeyValue> read) => keyValue is { Value.Length: > MinBytes and var length }
        ? new KeyValue(keyValue) { Value = UnsafeByteOperations.UnsafeWrap(new WeakValue(keyValue, read).CreateMemory(length)) }
        : keyValue;

    // The span keeps the array alive while it is in use.
    public override Span<byte> GetSpan()
    {
        lock (_gate)
        {
            if (!_bytes.TryGetTarget(out var bytes))
            {
                bytes = BytesOf(_read());
                _bytes.SetTarget(bytes);
            }

            return bytes;
        }
    }

    public override MemoryHandle Pin(int elementIndex = 0) => throw new NotSupportedException("An encoder must copy the value in chunks.");

    public override void Unpin() => throw new NotSupportedException("The value is never pinned.");

    protected override void Dispose(bool disposing)
    {
        // It owns nothing.
    }

    private static byte[] BytesOf(KeyValue keyValue) =>
        MemoryMarshal.TryGetArray(keyValue.Value.Memory, out var segment) && segment.Count == segment.Array!.Length
            ? segment.Array
            : keyValue.Value.ToByteArray();
}
