using System.Buffers;
using System.Buffers.Binary;

namespace Granary.Storage.Binary;

/// <summary>A growable buffer with the encodings for keys, key-values and log records. Reusable: <see cref="Clear"/> keeps its memory.</summary>
public sealed class ByteWriter : IBufferWriter<byte>
{
    private byte[] _buffer = new byte[512];
    private int _length;

    public ReadOnlySpan<byte> Written => _buffer.AsSpan(0, _length);

    public ReadOnlyMemory<byte> WrittenMemory => _buffer.AsMemory(0, _length);

    /// <summary>A reader of stored values that copies them into a buffer.</summary>
    internal static ByteWriter Append(ReadOnlySpan<byte> value, ByteWriter target)
    {
        target.Bytes(value);
        return target;
    }

    public void Clear() => _length = 0;

    public void Byte(byte value) => Take(1)[0] = value;

    public void Bytes(ReadOnlySpan<byte> value) => value.CopyTo(Take(value.Length));

    public void Int32BigEndian(int value) => BinaryPrimitives.WriteInt32BigEndian(Take(4), value);

    public void Int64BigEndian(long value) => BinaryPrimitives.WriteInt64BigEndian(Take(8), value);

    /// <summary>Seven bits a byte, the low ones first; 1 to 10 bytes.</summary>
    public void Varint(long value) => Advance(WriteVarint(GetSpan(10), value));

    /// <summary>Writes a <see cref="Varint"/> to other memory, and returns its length.</summary>
    public static int WriteVarint(Span<byte> target, long value)
    {
        var rest = (ulong)value;
        var length = 0;
        while (rest >= 0x80)
        {
            target[length++] = (byte)(rest | 0x80);
            rest >>= 7;
        }

        target[length++] = (byte)rest;
        return length;
    }

    public void LengthAndBytes(ReadOnlySpan<byte> value)
    {
        Varint(value.Length);
        Bytes(value);
    }

    public void Advance(int count) => _length += count;

    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        Reserve(Math.Max(sizeHint, 1));
        return _buffer.AsMemory(_length);
    }

    public Span<byte> GetSpan(int sizeHint = 0)
    {
        Reserve(Math.Max(sizeHint, 1));
        return _buffer.AsSpan(_length);
    }

    private Span<byte> Take(int count)
    {
        Reserve(count);
        var span = _buffer.AsSpan(_length, count);
        _length += count;
        return span;
    }

    private void Reserve(int count)
    {
        if (_buffer.Length - _length < count)
        {
            Array.Resize(ref _buffer, (int)Math.Min(Math.Max(_buffer.Length * 2L, (long)_length + count), Array.MaxLength));
        }
    }
}
