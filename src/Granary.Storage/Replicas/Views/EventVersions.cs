using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Caches;

namespace Granary.Storage.Replicas.Views;

/// <summary>Reads the large versions of events from history, for all views of one <see cref="StoreContent"/>.</summary>
/// <remarks>
/// A watcher with <c>prev_kv</c> needs each version twice: for its own event, and for the key's next one. The cache saves the second
/// lookup. A superseded version never changes, and its entry names the revision that superseded it, so writes invalidate nothing.
/// </remarks>
internal sealed class EventVersions(VersionCache? cache)
{
    private static long _lastOwner;

    private readonly long _owner = Interlocked.Increment(ref _lastOwner);

    /// <summary>The version that a change has put, if it is alone in its history entry; otherwise null.</summary>
    public KeyValue? ReadPut(IStoreSnapshot snapshot, in StoredEvent change, bool isNeededAgain)
    {
        var historyKey = HistoryKey.Of(change.ChangedKey.Span, change.Revision);
        if (snapshot is IArraySnapshot arrays)
        {
            return Share(arrays, historyKey, change.ChangedKey, change.Revision);
        }

        var state = (Key: change.ChangedKey, change.Revision, Cache: isNeededAgain ? cache : null, Owner: _owner);
        return snapshot.Read(Family.History, historyKey, state, static (stored, state) =>
        {
            var entry = HistoryEntry.Read(stored);
            var version = KeyValueCodec.ReadIfAt(entry.KeyValue, state.Key, state.Revision);
            if (version is not null)
            {
                state.Cache?.Put(state.Owner, state.Key.Span, state.Revision, entry.End, stored);
            }

            return version;
        });
    }

    /// <summary>The version that a change has superseded, if it is cached. The change's <see cref="ReadPut"/> replaces it there.</summary>
    public KeyValue? FindCachedPrevious(in StoredEvent change) => IsPreviousInHistory(change)
        ? cache?.Read(_owner, change.ChangedKey.Span, change.Revision, change, DecodePrevious)
        : null;

    /// <summary>The version that a change has superseded, if it is in the history entry that the change names; otherwise null.</summary>
    public static KeyValue? ReadPrevious(IStoreSnapshot snapshot, in StoredEvent change)
    {
        if (!IsPreviousInHistory(change))
        {
            return null;
        }

        var historyKey = HistoryKey.Of(change.ChangedKey.Span, change.HistoryRevision);
        return snapshot is IArraySnapshot arrays
            ? Share(arrays, historyKey, change.ChangedKey, change.PreviousModRevision)
            : snapshot.Read(Family.History, historyKey, change, DecodePrevious);
    }

    // The value is the end of the entry. Copying it would make an event of the memory engine as expensive as its put.
    private static KeyValue? Share(IArraySnapshot snapshot, ReadOnlySpan<byte> historyKey, ByteString key, long modRevision)
    {
        if (snapshot.FindArray(Family.History, historyKey) is not { } entry)
        {
            return null;
        }

        var stored = HistoryEntry.Read(entry).KeyValue;
        if (KeyValueCodec.ReadIfAt(stored, key, modRevision, withValue: false) is not { } version)
        {
            return null;
        }

        version.Value = UnsafeByteOperations.UnsafeWrap(entry.AsMemory(entry.Length - KeyValueCodec.ValueLength(stored)));
        return version;
    }

    private static bool IsPreviousInHistory(in StoredEvent change) => !change.HasPrevious && change.HistoryRevision != 0;

    private static KeyValue? DecodePrevious(ReadOnlySpan<byte> stored, StoredEvent change)
    {
        var entry = HistoryEntry.Read(stored);
        return entry.End == change.Revision ? KeyValueCodec.ReadIfAt(entry.KeyValue, change.ChangedKey, change.PreviousModRevision) : null;
    }
}
