using System.IO.Compression;

namespace Granary.Storage.Binary;

/// <summary>Compresses a buffer into one Zstandard frame, which records the length of its content.</summary>
public static class Zstandard
{
    /// <summary>The largest frame for a content of this length.</summary>
    public static int MaxFrameBytes(int contentBytes) => (int)ZstandardEncoder.GetMaxCompressedLength(contentBytes);

    /// <summary>Returns the length of the frame.</summary>
    public static int Compress(ReadOnlySpan<byte> content, Span<byte> frame, int level) =>
        ZstandardEncoder.TryCompress(content, frame, out var length, level, ZstandardCompressionOptions.DefaultWindowLog2)
            ? length
            : throw new ArgumentException($"The buffer is shorter than {nameof(MaxFrameBytes)}.", nameof(frame));

    public static byte[] Compress(ReadOnlySpan<byte> content, int level)
    {
        var frame = GC.AllocateUninitializedArray<byte>(MaxFrameBytes(content.Length));
        return frame[..Compress(content, frame, level)];
    }

    /// <summary>Returns the length of the content.</summary>
    /// <exception cref="InvalidDataException">The frame is damaged, or its content does not fit.</exception>
    public static int Decompress(ReadOnlySpan<byte> frame, Span<byte> content) =>
        ZstandardDecoder.TryDecompress(frame, content, out var length) ? length : throw Damaged();

    /// <exception cref="InvalidDataException">The frame is damaged.</exception>
    public static Span<byte> Decompress(ReadOnlySpan<byte> frame)
    {
        if (!ZstandardDecoder.TryGetMaxDecompressedLength(frame, out var length) || length < 0 || length > Array.MaxLength)
        {
            throw Damaged();
        }

        var content = GC.AllocateUninitializedArray<byte>((int)length);
        return content.AsSpan(0, Decompress(frame, content));
    }

    private static InvalidDataException Damaged() => new("compressed data is damaged");
}
