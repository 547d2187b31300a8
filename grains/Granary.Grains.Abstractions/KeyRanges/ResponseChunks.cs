using System.Buffers;

namespace Granary.Grains.KeyRanges;

/// <summary>Buffers the bytes of a large response until they are sent.</summary>
public sealed class ResponseChunks(ArrayPool<byte> pool) : IBufferWriter<byte>
{
    // The fields before a response's key-values are small.
    private const int FirstChunkBytes = 4096;

    private readonly Queue<(byte[] Bytes, int Length)> _full = new();
    private byte[] _current = [];
    private int _length;
    private long _heldBytes;

    /// <summary>The number of bytes written.</summary>
    public long Bytes { get; private set; }

    /// <summary>The memory of the chunks that have not been released.</summary>
    internal long HeldBytes => Interlocked.Read(ref _heldBytes);

    /// <summary>The contiguous bytes at the start of the buffer.</summary>
    public Span<byte> Start => _full.TryPeek(out var first) ? first.Bytes.AsSpan(0, first.Length) : _current.AsSpan(0, _length);

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        if (_current.Length - _length < Math.Max(sizeHint, 1))
        {
            EndChunk();
            _current = Bytes == 0 && sizeHint <= FirstChunkBytes ? new byte[FirstChunkBytes] : pool.Rent(sizeHint);
            Interlocked.Add(ref _heldBytes, _current.Length);
        }

        return _current.AsMemory(_length);
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    public void Advance(int count)
    {
        _length += count;
        Bytes += count;
    }

    /// <summary>Returns the whole content in parts. Each part is valid until the next one is requested.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Take()
    {
        EndChunk();
        while (_full.TryDequeue(out var chunk))
        {
            yield return chunk.Bytes.AsMemory(0, chunk.Length);

            // Deliberately skipped if the enumeration is abandoned, because the writer may not have noticed the cancellation yet.
            Interlocked.Add(ref _heldBytes, -chunk.Bytes.Length);
            pool.Return(chunk.Bytes);
        }
    }

    internal void Clear() => Bytes -= Take().Sum(static part => (long)part.Length);

    private void EndChunk()
    {
        if (_length > 0)
        {
            _full.Enqueue((_current, _length));
        }

        _current = [];
        _length = 0;
    }
}
