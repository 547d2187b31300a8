using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;

namespace Granary.Storage.Replicas.Versions;

/// <summary>
/// The history entry for consecutive versions of a key, keyed by the mod revision of the oldest. The versions themselves are stored with the events. Only the
/// newest is stored here, if it is large or was moved before its event was written (<see cref="DeferredBulkDeletion.Moved"/>).
/// </summary>
/// <param name="end">The revision at which the newest of them was superseded.</param>
/// <param name="sub">The sub-revision of that event; 0 for a version that was moved early, until its event is written.</param>
/// <param name="versionChain">The version chain, see <see cref="VersionChainCodec"/>.</param>
/// <param name="keyValue">The newest version in the encoding of <see cref="KeyValueCodec"/>, or empty.</param>
internal readonly ref struct HistoryEntry(long end, int sub, ReadOnlySpan<byte> versionChain, ReadOnlySpan<byte> keyValue)
{
    public long End { get; } = end;

    public int Sub { get; } = sub;

    public ReadOnlySpan<byte> VersionChain { get; } = versionChain;

    public ReadOnlySpan<byte> KeyValue { get; } = keyValue;

    public static HistoryEntry Read(ReadOnlySpan<byte> stored)
    {
        var reader = new ByteReader(stored);
        return new HistoryEntry(reader.Varint(), (int)reader.Varint(), reader.Bytes(reader.Byte()), reader.Rest);
    }

    /// <summary>Reads only the end revision.</summary>
    public static long ReadEnd(ReadOnlySpan<byte> stored) => new ByteReader(stored).Varint();

    public void Write(ByteWriter target)
    {
        target.Varint(End);
        target.Varint(Sub);
        LatestEntry.WriteVersionChain(target, VersionChain);
        target.Bytes(KeyValue);
    }

    /// <summary>Reconstructs the <see cref="LatestEntry"/> of the newest version.</summary>
    public void WriteLatest(ByteWriter target)
    {
        var reader = new ByteReader(VersionChain);
        VersionChainCodec.Next(ref reader, (End, Sub));
        LatestEntry.WriteVersionChain(target, reader.Rest);
        target.Bytes(KeyValue);
    }
}
