using System.Buffers;
using System.Buffers.Binary;
using Google.Protobuf;

namespace Granary.Hosting.GrpcTransport;

/// <summary>gRPC message framing: a compression flag byte, the length, then the message.</summary>
internal static class GrpcFrames
{
    public const int HeaderBytes = 5;

    // A message up to this size is written as one chunk. Kestrel takes a lock for each chunk, and uses blocks of 4 KiB.
    private const int MaxChunkBytes = 1 << 10;

    /// <summary>Writes a message, not compressed.</summary>
    public static void Write(IBufferWriter<byte> target, IMessage message)
    {
        var size = message.CalculateSize();
        var isSmall = size <= MaxChunkBytes;
        var chunk = target.GetSpan(HeaderBytes + (isSmall ? size : 0));
        WriteHeader(chunk, size);
        if (isSmall)
        {
            message.WriteTo(chunk.Slice(HeaderBytes, size));
            target.Advance(HeaderBytes + size);
        }
        else
        {
            target.Advance(HeaderBytes);
            message.WriteTo(target);
        }
    }

    /// <summary>Writes the header of a message that is not compressed.</summary>
    public static void WriteHeader(Span<byte> target, int size)
    {
        target[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(target[1..], size);
    }

    /// <summary>Reads the header of the first message in a buffer; false if it is incomplete.</summary>
    public static bool TryReadHeader(in ReadOnlySequence<byte> buffer, out bool isCompressed, out long size)
    {
        var reader = new SequenceReader<byte>(buffer);
        var length = 0;
        var isThere = reader.TryRead(out var flag) && reader.TryReadBigEndian(out length);
        isCompressed = flag != 0;
        size = (uint)length;
        return isThere;
    }

    /// <summary>Removes the first message from a buffer, if it is complete. It must not be compressed.</summary>
    /// <exception cref="InvalidProtocolBufferException">The message cannot be parsed.</exception>
    public static IMessage? Read(ref ReadOnlySequence<byte> buffer, MessageParser parser)
    {
        if (!TryReadHeader(buffer, out _, out var size) || buffer.Length < HeaderBytes + size)
        {
            return null;
        }

        var message = parser.ParseFrom(buffer.Slice(HeaderBytes, size));
        buffer = buffer.Slice(HeaderBytes + size);
        return message;
    }
}
