using System.Buffers;
using System.Buffers.Binary;
using Granary.Storage.Binary;

namespace Granary.Backup.Format;

/// <summary>Reads framed objects.</summary>
internal static class FrameReader
{
    private static readonly int MaxPayloadBytes = Zstandard.MaxFrameBytes(FrameProtection.ContentBytes);

    /// <summary>Reads the header, which precedes the frames.</summary>
    /// <exception cref="InvalidDataException">The object is truncated.</exception>
    public static byte[] ReadHeader(Stream source)
    {
        var header = new byte[FrameProtection.HeaderBytes];
        Fill(source, header, header.Length);
        return header;
    }

    /// <summary>Passes the content of each frame to <paramref name="take"/>, after it has been checked, with the frame's stored size.</summary>
    /// <exception cref="InvalidDataException">The object is damaged.</exception>
    /// <exception cref="BackupException">The object needs a newer release, or another key.</exception>
    public static void Read(
        Stream source, byte[] header, string name, IReadOnlyList<BackupKey> keys, Action<ReadOnlyMemory<byte>, int> take)
    {
        using var protection = FrameProtection.Parse(header, name, keys);
        var frame = ArrayPool<byte>.Shared.Rent(MaxPayloadBytes + protection.TagBytes);
        var content = ArrayPool<byte>.Shared.Rent(FrameProtection.ContentBytes);
        for (var (offset, lengthWord) = ((long)header.Length, 0u); lengthWord < FrameProtection.LastFrame;)
        {
            Fill(source, frame, sizeof(uint));
            lengthWord = BinaryPrimitives.ReadUInt32BigEndian(frame);
            var length = (int)(lengthWord & ~FrameProtection.LastFrame);
            Fill(source, frame, length <= MaxPayloadBytes ? length + protection.TagBytes : throw new InvalidDataException($"the frame at offset {offset} has an invalid length"));
            if (!protection.TryUnprotect(lengthWord, frame.AsSpan(0, length), frame.AsSpan(length, protection.TagBytes)))
            {
                throw new InvalidDataException($"the frame at offset {offset} does not match its checksum");
            }

            var stored = sizeof(uint) + length + protection.TagBytes;
            take(content.AsMemory(0, Zstandard.Decompress(frame.AsSpan(0, length), content)), stored);
            offset += stored;
        }

        if (source.Read(frame, 0, 1) > 0)
        {
            throw new InvalidDataException("it has data after its last frame");
        }

        ArrayPool<byte>.Shared.Return(frame);
        ArrayPool<byte>.Shared.Return(content);
    }

    private static void Fill(Stream source, byte[] buffer, int count)
    {
        for (var filled = 0; filled < count;)
        {
            filled += source.Read(buffer, filled, count - filled) is > 0 and var read ? read : throw new InvalidDataException("it is truncated");
        }
    }
}
