using Granary.Files;
using Granary.Storage.Binary;

namespace Granary.Storage.Replicas;

/// <summary>Keeps a stopped replica's <see cref="Replica.Sizes"/> in a file, so that its next start need not scan the store.</summary>
/// <remarks>
/// The file is only a shortcut. It counts for exactly the state that it names, and is deleted by the start that finds it, because it has
/// keys that an erasure would miss.
/// </remarks>
public static class SavedSizes
{
    /// <summary>A smaller store is scanned within a second.</summary>
    public const long MinBytes = 128 << 20;

    private const string FileName = "sizes";
    private const byte Format = 1;

    /// <summary>Call it when the replica applies no more records.</summary>
    public static void Save(Replica replica, string directory, long minBytes = MinBytes)
    {
        var content = HeaderOf(replica);
        if (replica.Sizes.RetainedBytes >= minBytes && replica.State.BulkDeletions.Count == 0 && replica.Sizes.TryWrite(content))
        {
            content.Int64BigEndian(Crc32C.Compute(content.Written));
            try
            {
                File.WriteAllBytes(Path.Combine(directory, FileName), content.Written);
            }
            catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
            {
                // The disk is full or has failed. The next start scans the store.
            }
        }
    }

    /// <summary>Call it before the replica applies a record.</summary>
    public static void Take(Replica replica, string directory)
    {
        var path = Path.Combine(directory, FileName);
        if (!File.Exists(path))
        {
            return;
        }

        ReadOnlySpan<byte> saved = File.ReadAllBytes(path);
        File.Delete(path);
        var header = HeaderOf(replica).Written;
        var end = saved.Length - sizeof(long);
        if (saved.StartsWith(header) && new ByteReader(saved[end..]).Int64BigEndian() == Crc32C.Compute(saved[..end]))
        {
            var source = new ByteReader(saved[header.Length..end]);
            replica.Sizes.Read(ref source);
        }
    }

    private static ByteWriter HeaderOf(Replica replica)
    {
        var state = replica.State;
        var header = new ByteWriter();
        header.Byte(Format);
        foreach (var number in (long[])[(long)state.ClusterId, state.Term, state.AppliedIndex, state.Revision, state.CompactedRevision])
        {
            header.Int64BigEndian(number);
        }

        return header;
    }
}
