using Google.Protobuf;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Views;

/// <summary>Looks up the superseded versions of single keys in a store snapshot.</summary>
internal static class PastVersions
{
    /// <summary>
    /// The newest superseded version of a key that was put at or before a revision; null if there is none. It may also have been superseded before that
    /// revision, and may then be compacted.
    /// </summary>
    public static PastVersion? Find(IStoreSnapshot snapshot, ByteString key, long revision)
    {
        if (FindInLatest(snapshot, key, revision) is { } found)
        {
            return found;
        }

        using var history = Entry(snapshot, key, revision);
        return history.MoveNext() ? Find(HistoryEntry.Read(history.Value), revision) : null;
    }

    /// <summary>Like <see cref="Find(IStoreSnapshot, ByteString, long)"/>, within one history entry.</summary>
    public static PastVersion? Find(in HistoryEntry entry, long revision) => VersionChainCodec.Find(entry.VersionChain, (entry.End, entry.Sub), revision);

    /// <summary>The superseded version that a key had at a revision, or null.</summary>
    /// <exception cref="InvalidDataException">A version chain refers to the version, but it is missing.</exception>
    public static KeyValue? ReadAt(IStoreSnapshot snapshot, ByteString key, long revision) =>
        Read(snapshot, key, revision, static (keyValue, revision) => keyValue.End > revision);

    /// <summary>The superseded version that was put at a revision, or null.</summary>
    /// <exception cref="InvalidDataException">A version chain refers to the version, but it is missing.</exception>
    public static KeyValue? ReadPutAt(IStoreSnapshot snapshot, ByteString key, long revision) =>
        Read(snapshot, key, revision, static (keyValue, revision) => keyValue.ModRevision == revision);

    /// <summary>Copies the stored bytes of a version to <paramref name="target"/>.</summary>
    /// <param name="snapshot">The state of the store.</param>
    /// <param name="keyValue">The location of the version.</param>
    /// <param name="inHistory">The version stored in the history entry, if the location came from one.</param>
    /// <param name="target">The destination.</param>
    /// <exception cref="InvalidDataException">The store does not have it.</exception>
    public static void Copy(IStoreSnapshot snapshot, in PastVersion keyValue, ReadOnlySpan<byte> inHistory, ByteWriter target)
    {
        if (!inHistory.IsEmpty && KeyValueCodec.ReadModRevision(inHistory) == keyValue.ModRevision)
        {
            target.Bytes(inHistory);
            return;
        }

        var before = target.Written.Length;
        snapshot.Read(Family.Events, StoredEvent.Key(keyValue.End, keyValue.EndSub), target, static (stored, target) =>
        {
            target.Bytes(StoredEvent.ReadPrevious(stored));
            return target;
        });
        var copied = target.Written[before..];
        if (copied.IsEmpty || KeyValueCodec.ReadRevisions(copied) != (keyValue.ModRevision, keyValue.Sub))
        {
            throw new InvalidDataException($"the store lacks the version with mod revision {keyValue.ModRevision}, which revision {keyValue.End} superseded");
        }
    }

    /// <summary>Returns a cursor whose next entry covers the given version of a key, if history has it.</summary>
    public static IStoreCursor Entry(IStoreSnapshot snapshot, ByteString key, long modRevision)
    {
        var end = new ByteWriter();
        HistoryKey.WriteBehind(end, key.Span);
        return snapshot.Scan(Family.History, HistoryKey.Of(key.Span, modRevision), end.Written.ToArray());
    }

    private static KeyValue? Read(IStoreSnapshot snapshot, ByteString key, long revision, Func<PastVersion, long, bool> isWanted)
    {
        var stored = new ByteWriter();
        if (FindInLatest(snapshot, key, revision) is { } found)
        {
            if (!isWanted(found, revision))
            {
                return null;
            }

            Copy(snapshot, found, inHistory: [], stored);
        }
        else
        {
            using var history = Entry(snapshot, key, revision);
            if (!history.MoveNext() || Find(HistoryEntry.Read(history.Value), revision) is not { } past || !isWanted(past, revision))
            {
                return null;
            }

            Copy(snapshot, past, HistoryEntry.Read(history.Value).KeyValue, stored);
        }

        return KeyValueCodec.Read(stored.Written, key);
    }

    /// <summary>Like <see cref="Find(IStoreSnapshot, ByteString, long)"/>, within the version chain of the current version.</summary>
    private static PastVersion? FindInLatest(IStoreSnapshot snapshot, ByteString key, long revision) =>
        (PastVersion?)snapshot.Read(Family.Latest, key.Span, revision, static (stored, revision) =>
        {
            var latest = LatestEntry.Read(stored);
            var put = KeyValueCodec.ReadRevisions(latest.KeyValue);
            return put.ModRevision > revision ? (object?)VersionChainCodec.Find(latest.VersionChain, put, revision) : null;
        });
}
