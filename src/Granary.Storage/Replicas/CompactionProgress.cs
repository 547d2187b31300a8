using System.Buffers.Binary;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

/// <summary>How far the <see cref="PhysicalCompaction"/> of a store has come. It is stored with the data, and copied with it.</summary>
/// <param name="DoneRevision">The revision up to which everything unreadable is deleted; -1 before the first compaction.</param>
/// <param name="RemovalRevision">
/// The revision of the last compaction that has removed a deleted or overwritten version; -1 if none has. Only such a compaction leaves
/// something to erase.
/// </param>
public sealed record CompactionProgress(long DoneRevision, long RemovalRevision)
{
    private static ReadOnlySpan<byte> Key => "compacted"u8;

    public static CompactionProgress Of(IStore store)
    {
        using var snapshot = store.Snapshot();
        return Of(snapshot);
    }

    // Earlier releases read and write only the first number, so any of their compactions may have removed a version.
    internal static CompactionProgress Of(IStoreSnapshot snapshot) =>
        snapshot.Read(Family.Meta, Key, 0, static (value, _) => new CompactionProgress(
            BinaryPrimitives.ReadInt64BigEndian(value), BinaryPrimitives.ReadInt64BigEndian(value[^sizeof(long)..])))
        ?? new CompactionProgress(-1, -1);

    internal void Store(IStoreBatch batch)
    {
        Span<byte> value = stackalloc byte[2 * sizeof(long)];
        BinaryPrimitives.WriteInt64BigEndian(value, DoneRevision);
        BinaryPrimitives.WriteInt64BigEndian(value[sizeof(long)..], RemovalRevision);
        batch.Put(Family.Meta, Key, value);
    }
}
