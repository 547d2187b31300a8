using Granary.Storage.Binary;

namespace Granary.Storage.Replicas.Versions;

/// <summary>
/// Encodes a version chain: the positions of consecutive versions of a key, newest first. Each link is two varints: the number of revisions between the version
/// and the event that superseded it, and the version's sub-revision. The position of the event that superseded the first version is stored outside the chain.
/// Each event holds the version that it superseded, see <see cref="StoredEvent"/>, so the chain locates all of its versions.
/// </summary>
internal static class VersionChainCodec
{
    // One history entry per version would cost a txn of 8 puts a fifth more CPU.
    // A longer chain moves to history. This is about eight versions, so history is written about an eighth as often.
    public const int MaxBytes = 32;

    /// <summary>Writes a chain that starts with a version and continues with the earlier ones.</summary>
    /// <param name="target">The destination.</param>
    /// <param name="end">The revision at which the version was superseded.</param>
    /// <param name="keyValue">The position of its put.</param>
    /// <param name="before">The chain of the earlier versions.</param>
    public static void Write(ByteWriter target, long end, (long Revision, int Sub) keyValue, ReadOnlySpan<byte> before)
    {
        target.Varint(end - keyValue.Revision);
        target.Varint(keyValue.Sub);
        target.Bytes(before);
    }

    /// <summary>The newest version that was put at or before a revision; null if all versions of the chain are later.</summary>
    /// <param name="versionChain">The version chain.</param>
    /// <param name="end">The position of the event that superseded its first version.</param>
    /// <param name="revision">The revision.</param>
    public static PastVersion? Find(ReadOnlySpan<byte> versionChain, (long Revision, int Sub) end, long revision)
    {
        var reader = new ByteReader(versionChain);
        while (!reader.IsAtEnd)
        {
            var keyValue = Next(ref reader, end);
            if (keyValue.ModRevision <= revision)
            {
                return keyValue;
            }

            end = (keyValue.ModRevision, keyValue.Sub);
        }

        return null;
    }

    /// <summary>Reads the next version of a chain.</summary>
    /// <param name="reader">The reader of the chain.</param>
    /// <param name="end">The position of the event that superseded it, which is that of the previously read version.</param>
    public static PastVersion Next(ref ByteReader reader, (long Revision, int Sub) end) =>
        new(end.Revision - reader.Varint(), (int)reader.Varint(), end.Revision, end.Sub);

    /// <summary>The mod revision of the oldest version in a chain.</summary>
    public static long Oldest(ReadOnlySpan<byte> versionChain, long end)
    {
        var reader = new ByteReader(versionChain);
        while (!reader.IsAtEnd)
        {
            end -= reader.Varint();
            reader.Varint();
        }

        return end;
    }
}
