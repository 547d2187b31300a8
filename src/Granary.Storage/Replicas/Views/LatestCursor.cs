using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Deletions;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Views;

/// <summary>Scans the keys that exist now for their versions at one revision: the current version, or one in its version chain.</summary>
/// <param name="snapshot">The state of the store.</param>
/// <param name="keys">The keys.</param>
/// <param name="revision">The revision; long.MaxValue for the current revision of the snapshot.</param>
/// <param name="deferred">The unfinished bulk deletions.</param>
internal sealed class LatestCursor(IStoreSnapshot snapshot, KeyRange keys, long revision, IReadOnlyList<DeferredBulkDeletion> deferred)
    : IKeyValueCursor
{
    private readonly IStoreCursor _cursor = snapshot.Scan(Family.Latest, keys.Start.Span, keys.ExclusiveEnd()?.ToByteArray());

    // The version at the cursor, if it has been superseded. Its stored bytes are loaded on first use.
    private readonly ByteWriter? _keyValue = revision == long.MaxValue ? null : new();
    private PastVersion? _past;
    private bool _isInHistory;
    private IStoreCursor? _history;

    // The readers of the current entry with their arguments and results, so that a scan allocates nothing for each key.
    private Action<ReadOnlySpan<byte>>? _locate;
    private bool _isThere;
    private Action<ReadOnlySpan<byte>>? _encode;
    private (IBufferWriter<byte> Target, bool WithValue) _encoding;
    private int _encodedBytes;
    private Action<ReadOnlySpan<byte>>? _decode;
    private bool _decodesValue;
    private KeyValue? _decoded;

    /// <summary>Whether it also yields the versions in history of the keys that have existed ever since the revision.</summary>
    public bool ReadsHistory { get; init; }

    public ReadOnlySpan<byte> Key => _cursor.Key;

    public CursorMove MoveNext(ref int budget)
    {
        while (budget-- > 0)
        {
            var move = _cursor.TryMoveNext();
            if (move != CursorMove.KeyValue)
            {
                return move;
            }

            if ((revision == long.MaxValue && deferred.Count == 0) || IsThere())
            {
                return CursorMove.KeyValue;
            }
        }

        return CursorMove.Paused;
    }

    public long Lease => KeyValueCodec.ReadModRevisionAndLease(StoredKeyValue).Lease;

    public long ModRevision => KeyValueCodec.ReadModRevisionAndLease(StoredKeyValue).ModRevision;

    public KeyValue Read(bool withValue)
    {
        _decodesValue = withValue;
        if (IsSuperseded)
        {
            Decode(StoredKeyValue);
        }
        else
        {
            _cursor.ReadValue(_decode ??= entry => Decode(LatestEntry.KeyValueOf(entry)));
        }

        return _decoded!;
    }

    public int WriteTo(IBufferWriter<byte> target, bool withValue)
    {
        _encoding = (target, withValue);
        if (IsSuperseded)
        {
            Encode(StoredKeyValue);
        }
        else
        {
            _cursor.ReadValue(_encode ??= entry => Encode(LatestEntry.KeyValueOf(entry)));
        }

        return _encodedBytes;
    }

    public void Dispose()
    {
        _cursor.Dispose();
        _history?.Dispose();
    }

    private bool IsSuperseded => _past is not null || _isInHistory;

    private ReadOnlySpan<byte> StoredKeyValue
    {
        get
        {
            if (!IsSuperseded)
            {
                return LatestEntry.KeyValueOf(_cursor.Value);
            }

            if (_keyValue!.Written.IsEmpty)
            {
                LoadPastVersion(_keyValue);
            }

            return _keyValue.Written;
        }
    }

    private void Decode(ReadOnlySpan<byte> stored) => _decoded = KeyValueCodec.Read(stored, ByteString.CopyFrom(Key), _decodesValue);

    private void Encode(ReadOnlySpan<byte> stored) =>
        _encodedBytes = KeyValueWire.FromStored(Key, stored, _encoding.WithValue).WriteTo(_encoding.Target);

    private bool IsThere()
    {
        _cursor.ReadValue(_locate ??= entry => _isThere = Locate(LatestEntry.Read(entry)));
        return _isThere;
    }

    // Finds where the key's version at the revision is stored. Returns false if this cursor does not yield it.
    private bool Locate(LatestEntry latest)
    {
        var (modRevision, lease) = KeyValueCodec.ReadModRevisionAndLease(latest.KeyValue);
        if (modRevision <= revision)
        {
            (_past, _isInHistory) = (null, false);
            return !DeferredBulkDeletion.Hide(deferred, _cursor.Key, modRevision, lease, revision);
        }

        _keyValue!.Clear();
        _past = VersionChainCodec.Find(latest.VersionChain, KeyValueCodec.ReadRevisions(latest.KeyValue), revision);
        _isInHistory = _past is null && ReadsHistory && KeyValueCodec.ReadCreateRevision(latest.KeyValue) <= revision;
        return IsSuperseded;
    }

    private void LoadPastVersion(ByteWriter target)
    {
        if (_past is { } past)
        {
            PastVersions.Copy(snapshot, past, inHistory: [], target);
            return;
        }

        _history ??= snapshot.Scan(Family.History, [], null);
        if (!_history.Seek(HistoryKey.Of(Key, revision)) || !Key.SequenceEqual(HistoryKey.Key(_history.Key)))
        {
            throw new InvalidDataException($"the store lacks a version of revision {revision}");
        }

        var entry = HistoryEntry.Read(_history.Value);
        PastVersions.Copy(snapshot, PastVersions.Find(entry, revision)!.Value, entry.KeyValue, target);
    }
}
