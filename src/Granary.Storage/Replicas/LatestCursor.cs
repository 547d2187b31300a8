using System.Buffers;
using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

/// <summary>Scans the keys that exist now for their versions at one revision: the current version, or one in its version chain.</summary>
/// <param name="snapshot">The state of the store.</param>
/// <param name="keys">The keys.</param>
/// <param name="revision">The revision; long.MaxValue for the current revision of the snapshot.</param>
/// <param name="deferred">The unfinished bulk deletions.</param>
internal sealed class LatestCursor(IStoreSnapshot snapshot, KeyRange keys, long revision, IReadOnlyList<DeferredDeletion> deferred) : IPairCursor
{
    private readonly IStoreCursor _cursor = snapshot.Scan(Family.Latest, keys.Start.Span, keys.ExclusiveEnd()?.ToByteArray());

    // The version at the cursor, if it has been superseded. Its stored bytes are loaded on first use.
    private readonly ByteWriter? _pair = revision == long.MaxValue ? null : new();
    private PastPair? _past;

    public ReadOnlySpan<byte> Key => _cursor.Key;

    public CursorMove MoveNext(ref int budget)
    {
        while (budget-- > 0)
        {
            var move = _cursor.TryMoveNext();
            if (move != CursorMove.Pair)
            {
                return move;
            }

            if ((revision == long.MaxValue && deferred.Count == 0) || IsThere())
            {
                return CursorMove.Pair;
            }
        }

        return CursorMove.Paused;
    }

    public long Lease => PairCodec.ReadModRevisionAndLease(StoredPair).Lease;

    public KeyValue Read(bool withValue) => PairCodec.Read(StoredPair, ByteString.CopyFrom(_cursor.Key), withValue);

    public int WriteTo(IBufferWriter<byte> target, bool withValue) => KeyValueWire.FromStored(_cursor.Key, StoredPair, withValue).WriteTo(target);

    public void Dispose() => _cursor.Dispose();

    private ReadOnlySpan<byte> StoredPair
    {
        get
        {
            if (_past is not { } past)
            {
                return LatestEntry.PairOf(_cursor.Value);
            }

            if (_pair!.Written.IsEmpty)
            {
                PastPairs.Copy(snapshot, past, inHistory: [], _pair);
            }

            return _pair.Written;
        }
    }

    private bool IsThere()
    {
        var latest = LatestEntry.Read(_cursor.Value);
        var (modRevision, lease) = PairCodec.ReadModRevisionAndLease(latest.Pair);
        if (modRevision <= revision)
        {
            _past = null;
            return !DeferredDeletion.Hide(deferred, _cursor.Key, modRevision, lease, revision);
        }

        _pair!.Clear();
        _past = TrailCodec.Find(latest.Trail, PairCodec.ReadPlace(latest.Pair), revision);
        return _past is not null;
    }
}
