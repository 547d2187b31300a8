using Granary.Files;
using Granary.Storage.Binary;
using Microsoft.Win32.SafeHandles;

namespace Granary.Replication.Raft.Log;

/// <summary>The location of consecutive <see cref="RetainedEntries"/> in a file.</summary>
internal sealed record EntryBlock(
    FileStream File, long Offset, int Bytes, uint Checksum, RaftIndex PreviousIndex, TermNumber PreviousTerm, int Count)
{
    public SafeFileHandle Handle { get; } = File.SafeFileHandle;

    public long End => Offset + Bytes;

    public RaftIndex LastIndex => PreviousIndex + Count;

    public static EntryBlock Write(FileStream file, long offset, RaftIndex previousIndex, TermNumber previousTerm, List<RaftEntry> entries)
    {
        var content = new ByteWriter();
        foreach (var entry in entries)
        {
            content.Varint(entry.Term.Value);
            content.Byte((byte)entry.Kind);
            content.LengthAndBytes(entry.Payload.Span);
        }

        var written = content.Written;
        RandomAccess.Write(file.SafeFileHandle, written, offset);
        return new EntryBlock(file, offset, written.Length, Crc32C.Compute(written), previousIndex, previousTerm, entries.Count);
    }

    /// <summary>Returns null if the file has been discarded or damaged.</summary>
    public List<RaftEntry>? TryRead()
    {
        var content = new byte[Bytes];
        try
        {
            if (RandomAccess.Read(Handle, content, Offset) != Bytes || Crc32C.Compute(content) != Checksum)
            {
                return null;
            }
        }
        catch (Exception exception) when (exception is IOException or ObjectDisposedException)
        {
            return null;
        }

        List<RaftEntry> entries = [];
        var reader = new ByteReader(content);
        while (!reader.IsAtEnd)
        {
            var term = new TermNumber(reader.Varint());
            var kind = (EntryKind)reader.Byte();
            entries.Add(new RaftEntry(term, kind, reader.LengthAndBytes().ToArray()));
        }

        return entries;
    }
}
