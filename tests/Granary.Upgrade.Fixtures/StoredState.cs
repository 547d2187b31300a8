using Granary.Storage.Binary;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;

namespace Granary.Upgrade.Fixtures;

/// <summary>What the store of a data directory holds without the log, read from the fields that all released formats share.</summary>
/// <param name="Format">The store format.</param>
/// <param name="Term">The term of the last record that was flushed.</param>
/// <param name="Revision">The last revision that was flushed.</param>
/// <param name="HasUnfinishedDeletion">Whether a bulk deletion is committed but has not removed all its keys yet.</param>
public sealed record StoredState(byte Format, long Term, long Revision, bool HasUnfinishedDeletion)
{
    public static StoredState Of(string dataDirectory)
    {
        using var store = new RocksStore(new RocksStoreOptions { Directory = Path.Combine(dataDirectory, "store"), ReadOnly = true });
        using var snapshot = store.Snapshot();
        using var deletions = snapshot.Scan(Family.Meta, "bulk deletion"u8, [.. "bulk deletion"u8, 0xff]);
        var state = new ByteReader(snapshot.Read(Family.Meta, "state"u8, 0, static (value, _) => value.ToArray()));
        var format = state.Byte();
        state.Varint();
        return new StoredState(format, state.Varint(), state.Varint(), deletions.MoveNext());
    }
}
