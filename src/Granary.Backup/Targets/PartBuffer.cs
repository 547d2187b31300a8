namespace Granary.Backup.Targets;

/// <summary>Collects chunks of any size into parts of its buffer's size.</summary>
internal sealed class PartBuffer(byte[] buffer)
{
    private int _length;

    /// <summary>The part that has not been flushed.</summary>
    public ArraySegment<byte> Current => new(buffer, 0, _length);

    /// <summary>Adds a chunk. A full part is flushed only when more follows, so the last part is always left to the caller.</summary>
    public void Write(ReadOnlyMemory<byte> chunk, Action flush)
    {
        while (!chunk.IsEmpty)
        {
            if (_length == buffer.Length)
            {
                flush();
                _length = 0;
            }

            var count = Math.Min(chunk.Length, buffer.Length - _length);
            chunk[..count].CopyTo(buffer.AsMemory(_length));
            _length += count;
            chunk = chunk[count..];
        }
    }
}
