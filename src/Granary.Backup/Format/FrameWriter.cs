using System.Buffers.Binary;
using Granary.Backup.Targets;
using Granary.Storage.Binary;

namespace Granary.Backup.Format;

/// <summary>Writes framed objects, one at a time, and reuses its buffers between them.</summary>
internal sealed class FrameWriter(BackupKey? key)
{
    // The fastest standard level, because compression competes with requests for the CPU.
    private const int Level = 1;

    private readonly byte[] _content = new byte[FrameProtection.ContentBytes];
    private readonly byte[] _frame = new byte[sizeof(uint) + Zstandard.MaxFrameBytes(FrameProtection.ContentBytes) + FrameProtection.MaxTagBytes];

    /// <param name="name">The object's name.</param>
    /// <param name="produce">Passes the content, in chunks of any size, to its argument.</param>
    /// <param name="write">Receives the framed object.</param>
    public void Write(string name, Action<Action<ReadOnlyMemory<byte>>> produce, Action<ReadOnlyMemory<byte>> write)
    {
        using var protection = FrameProtection.Create(name, key);
        write(protection.Header);
        var content = new PartBuffer(_content);
        produce(chunk => content.Write(chunk, () => write(Frame(protection, content.Current, isLast: false))));
        write(Frame(protection, content.Current, isLast: true));
    }

    private ReadOnlyMemory<byte> Frame(FrameProtection protection, ReadOnlySpan<byte> content, bool isLast)
    {
        var body = _frame.AsSpan(sizeof(uint));
        var length = Zstandard.Compress(content, body, Level);
        var lengthWord = (uint)length | (isLast ? FrameProtection.LastFrame : 0);
        BinaryPrimitives.WriteUInt32BigEndian(_frame, lengthWord);
        protection.Protect(lengthWord, body[..length], body.Slice(length, protection.TagBytes));
        return _frame.AsMemory(0, sizeof(uint) + length + protection.TagBytes);
    }
}
