using Granary.Storage.Binary;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Applying;

/// <summary>
/// Adds events to a batch, each with the version that it superseded: a small version inline after the event, a large one in history. A key's version chain is
/// stored with its current version, and moves to history only when it grows too long, a version is large or the key is deleted.
/// </summary>
internal sealed class EventWriter(IStoreBatch batch)
{
    // Versions of at least this size go to history, so that event scans do not have to read past them.
    private const int LargeKeyValueBytes = 1 << 10;

    private readonly ByteWriter _key = new();
    private readonly ByteWriter _value = new();
    private readonly ByteWriter _versionChain = new();

    /// <summary>The <see cref="LatestEntry.VersionChain"/> for the version that the last event put.</summary>
    public ReadOnlySpan<byte> VersionChain => _versionChain.Written;

    /// <param name="revision">The revision of the change.</param>
    /// <param name="sub">Its sub-revision.</param>
    /// <param name="isDelete">Whether the key was deleted.</param>
    /// <param name="key">The key.</param>
    /// <param name="previousModRevision">The mod revision of the superseded version; 0 if there was none.</param>
    /// <param name="previous">That version's <see cref="LatestEntry"/>; empty if there was none, or if it can no longer be read.</param>
    public void Put(long revision, int sub, bool isDelete, ReadOnlySpan<byte> key, long previousModRevision, ReadOnlySpan<byte> previous)
    {
        long oldest = 0;
        var keyValue = ReadOnlySpan<byte>.Empty;
        _versionChain.Clear();
        if (!previous.IsEmpty)
        {
            keyValue = Follow(revision, previous);
            var isLarge = keyValue.Length >= LargeKeyValueBytes;
            if (isDelete || isLarge || _versionChain.Written.Length > VersionChainCodec.MaxBytes)
            {
                oldest = PutHistory(key, revision, sub, isLarge ? keyValue : []);
                _versionChain.Clear();
            }

            keyValue = isLarge ? [] : keyValue;
        }

        _key.Clear();
        _key.Int64BigEndian(revision);
        _key.Int32BigEndian(sub);
        _value.Clear();
        StoredEvent.Write(_value, isDelete, previousModRevision, oldest, key);
        _value.Bytes(keyValue);
        batch.Put(Family.Events, _key.Written, _value.Written);
    }

    /// <summary>Stores a version in history before the event that supersedes it is written.</summary>
    /// <param name="key">The key.</param>
    /// <param name="end">The revision of the event.</param>
    /// <param name="previous">The version's <see cref="LatestEntry"/>.</param>
    public void PutAhead(ReadOnlySpan<byte> key, long end, ReadOnlySpan<byte> previous) => PutHistory(key, end, sub: 0, Follow(end, previous));

    /// <summary>Undoes <see cref="PutAhead"/>.</summary>
    public void DeleteAhead(ReadOnlySpan<byte> key, long end, ReadOnlySpan<byte> previous)
    {
        Follow(end, previous);
        batch.Delete(Family.History, HistoryKey.Of(key, VersionChainCodec.Oldest(_versionChain.Written, end)));
    }

    /// <summary>Builds the version chain that starts with a superseded version, and returns that version.</summary>
    private ReadOnlySpan<byte> Follow(long end, ReadOnlySpan<byte> previous)
    {
        var entry = LatestEntry.Read(previous);
        _versionChain.Clear();
        VersionChainCodec.Write(_versionChain, end, KeyValueCodec.ReadRevisions(entry.KeyValue), entry.VersionChain);
        return entry.KeyValue;
    }

    /// <summary>Stores the version chain in history, and returns the mod revision in its history key.</summary>
    private long PutHistory(ReadOnlySpan<byte> key, long end, int sub, ReadOnlySpan<byte> keyValue)
    {
        var oldest = VersionChainCodec.Oldest(_versionChain.Written, end);
        _key.Clear();
        HistoryKey.Write(_key, key, oldest);
        _value.Clear();
        new HistoryEntry(end, sub, _versionChain.Written, keyValue).Write(_value);
        batch.Put(Family.History, _key.Written, _value.Written);
        return oldest;
    }
}
