using System.Buffers;
using Google.Protobuf;
using Granary.Protos;

namespace Granary.Mvcc.Evaluation;

/// <summary>
/// Encodes the key-values of a range response in protobuf's wire format, each as its own field. These fields may follow the message's other fields.
/// </summary>
public static class KvsField
{
    /// <summary>The maximum size of a key-value's prefix: the field's tag and the key-value's length.</summary>
    public const int MaxHeadBytes = 6;

    private const byte Tag = (RangeResponse.KvsFieldNumber << 3) | 2;

    /// <summary>Writes a key-value's prefix, and returns its size in bytes.</summary>
    public static int WriteHead(Span<byte> target, int keyValueBytes)
    {
        target[0] = Tag;
        var length = 1;
        var rest = (uint)keyValueBytes;
        for (; rest >= 0x80; rest >>= 7)
        {
            target[length++] = (byte)(rest | 0x80);
        }

        target[length++] = (byte)rest;
        return length;
    }

    /// <summary>Returns the key-value of one field. Its length ends with the first byte that lacks the high bit.</summary>
    public static ReadOnlySpan<byte> WithoutHead(ReadOnlySpan<byte> field) => field[(field[1..].IndexOfAnyInRange<byte>(0, 0x7f) + 2)..];

    /// <summary>Writes a key-value, and returns the bytes written.</summary>
    public static int Write(IBufferWriter<byte> target, KeyValue keyValue)
    {
        var size = keyValue.CalculateSize();
        var span = target.GetSpan(MaxHeadBytes + size);
        var head = WriteHead(span, size);
        keyValue.WriteTo(span.Slice(head, size));
        target.Advance(head + size);
        return head + size;
    }
}
