using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Views;

/// <summary>
/// Scans history for the superseded versions that keys had at one revision; <see cref="LatestCursor"/> finds those that are still in a current version's chain.
/// Each key with history in the range costs a seek. After some keys, the cursor therefore determines which keys have changed since the revision and, unless
/// there are too many, visits only those.
/// </summary>
internal sealed class SupersededCursor : IKeyValueCursor
{
    // The number of keys before the first search for changes. The threshold quadruples after each search.
    private const int KeysBeforeChanges = 16;

    // Visiting one key costs about as much as reading this many changes.
    private const int ChangesPerKey = 4;
    private const int MaxChanges = 1 << 14;

    private readonly IStoreSnapshot _snapshot;
    private readonly KeyRange _keys;
    private readonly IStoreCursor _cursor;
    private readonly long _revision;
    private readonly ByteWriter _seekKey = new();

    // The version at the cursor. Its stored bytes are loaded on first use.
    private readonly ByteWriter _keyValue = new();
    private PastVersion _past;
    private byte[] _key = [];

    // The cursor's state: before its first entry or in a paused move (_isUnderWay), on an unexamined entry (_isAhead), or on an examined one.
    private bool _isUnderWay = true;
    private bool _isAhead;

    private int _scanned;
    private int _changesAfter = KeysBeforeChanges;
    private ChangedKeys? _changes;

    // The changed keys that remain to be visited, once they are known.
    private IEnumerator<ByteString>? _changed;

    /// <param name="only">The keys to visit; null for all that have changed.</param>
    public SupersededCursor(IStoreSnapshot snapshot, KeyRange keys, long revision, List<ByteString>? only)
    {
        (_snapshot, _keys, _revision) = (snapshot, keys, revision);
        if (only is not null)
        {
            (_changed, _isUnderWay) = (new SortedSet<ByteString>(only, KeyComparer.Instance).GetEnumerator(), false);
        }

        if (keys.IsSingleKey)
        {
            _cursor = PastVersions.Entry(snapshot, keys.Start, revision);
            return;
        }

        byte[]? end = null;
        if (keys.ExclusiveEnd() is { } exclusive)
        {
            var bound = new ByteWriter();
            HistoryKey.WriteStart(bound, exclusive.Span);
            end = bound.Written.ToArray();
        }

        HistoryKey.WriteStart(_seekKey, keys.Start.Span);
        _cursor = snapshot.Scan(Family.History, _seekKey.Written, end);
    }

    public ReadOnlySpan<byte> Key => _key;

    public CursorMove MoveNext(ref int budget)
    {
        while (budget-- > 0)
        {
            if (!_isAhead)
            {
                var move = _isUnderWay ? _cursor.TryMoveNext() : SeekNext(ref budget);
                _isUnderWay = move == CursorMove.Paused;
                if (move != CursorMove.KeyValue)
                {
                    return move;
                }
            }

            _isAhead = false;
            _key = HistoryKey.Key(_cursor.Key);
            if (_changed is not null && !_changed.Current.Span.SequenceEqual(_key))
            {
                // History has no entry for the changed key at this revision.
                continue;
            }

            if (HistoryKey.ModRevision(_cursor.Key) > _revision)
            {
                // Either the newest of this key that is old enough, or already the next key.
                _seekKey.Clear();
                HistoryKey.Write(_seekKey, _key, _revision);
                var move = _cursor.TrySeek(_seekKey.Written);
                _isUnderWay = move == CursorMove.Paused;
                if (move != CursorMove.KeyValue)
                {
                    return move;
                }

                _isAhead = true;
                continue;
            }

            if (_revision < HistoryEntry.ReadEnd(_cursor.Value))
            {
                _past = PastVersions.Find(HistoryEntry.Read(_cursor.Value), _revision)!.Value;
                _keyValue.Clear();
                return CursorMove.KeyValue;
            }
        }

        return CursorMove.Paused;
    }

    public long Lease => KeyValueCodec.ReadModRevisionAndLease(StoredKeyValue).Lease;

    public KeyValue Read(bool withValue) => KeyValueCodec.Read(StoredKeyValue, UnsafeByteOperations.UnsafeWrap(_key), withValue);

    public int WriteTo(IBufferWriter<byte> target, bool withValue) => KeyValueWire.FromStored(_key, StoredKeyValue, withValue).WriteTo(target);

    public void Dispose()
    {
        _cursor.Dispose();
        _changes?.Dispose();
    }

    private ReadOnlySpan<byte> StoredKeyValue
    {
        get
        {
            if (_keyValue.Written.IsEmpty)
            {
                PastVersions.Copy(_snapshot, _past, HistoryEntry.Read(_cursor.Value).KeyValue, _keyValue);
            }

            return _keyValue.Written;
        }
    }

    private CursorMove SeekNext(ref int budget)
    {
        if (_changed is null && ++_scanned == _changesAfter && _scanned * ChangesPerKey <= MaxChanges)
        {
            _changesAfter *= 4;
            _changes ??= new ChangedKeys(_snapshot, _keys, _revision);
            _changed = _changes.Find(_scanned * ChangesPerKey, ref budget)?.SkipWhile(key => key.Span.SequenceCompareTo(_key) <= 0).GetEnumerator();
        }

        _seekKey.Clear();
        if (_changed is null)
        {
            HistoryKey.WriteBehind(_seekKey, _key);
        }
        else if (_changed.MoveNext())
        {
            HistoryKey.Write(_seekKey, _changed.Current.Span, _revision);
        }
        else
        {
            return CursorMove.End;
        }

        return _cursor.TrySeek(_seekKey.Written);
    }
}
