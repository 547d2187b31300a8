using System.Collections.Immutable;
using Google.Protobuf;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas.Deletions;

/// <summary>
/// Iterates in key order over the unprocessed keys of a bulk deletion: those whose version is still stored as current, and those whose version was moved early.
/// </summary>
internal sealed class BulkDeletionCursor : IDisposable
{
    // The number of single steps toward the next attached key's version before the cursor seeks instead.
    private const int MaxSteps = 8;

    private readonly DeferredBulkDeletion _deletion;
    private readonly IReadOnlyList<DeferredBulkDeletion> _deferred;

    // Scans the key-values of the range, or the keys that are attached to the lease.
    private readonly IStoreCursor _stored;

    // Scans the key-values in step with the lease's keys. Both are in key order, so the next version is usually one step away.
    private readonly IStoreCursor? _keyValues;
    private bool _keyValuesLeft;
    private ImmutableSortedDictionary<ByteString, long>.Enumerator _moved;

    // The next key of each source; the stored key is null when none is left.
    private ByteString? _storedKey;
    private long _storedModRevision;
    private long _storedLease;
    private bool _movedLeft;

    /// <param name="deletion">The deletion.</param>
    /// <param name="position">The first key to examine, not before the deletion's own position; empty to start at the first key.</param>
    /// <param name="snapshot">The store.</param>
    /// <param name="deferred">All unfinished bulk deletions.</param>
    public BulkDeletionCursor(
        DeferredBulkDeletion deletion, ByteString position, IStoreSnapshot snapshot, IReadOnlyList<DeferredBulkDeletion> deferred)
    {
        _deletion = deletion;
        _deferred = deferred;
        if (deletion.Deletion.Keys is { } keys)
        {
            var start = position.IsEmpty ? keys.Start : position;
            _stored = snapshot.Scan(Family.Latest, start.Span, keys.ExclusiveEnd()?.ToByteArray());
        }
        else
        {
            var start = new ByteWriter();
            LeaseKey.Write(start, deletion.Deletion.Lease, position.Span);
            _stored = snapshot.Scan(Family.LeaseKeys, start.Written, LeaseKey.After(deletion.Deletion.Lease));
            _keyValues = snapshot.Scan(Family.Latest, position.Span, null);
            _keyValuesLeft = _keyValues.MoveNext();
        }

        _moved = deletion.Moved.GetEnumerator();
        _movedLeft = _moved.MoveNext();
        while (_movedLeft && _moved.Current.Key.Span.SequenceCompareTo(position.Span) < 0)
        {
            _movedLeft = _moved.MoveNext();
        }

        MoveStored();
    }

    public ByteString Key { get; private set; } = ByteString.Empty;

    /// <summary>The mod revision of the deleted version.</summary>
    public long ModRevision { get; private set; }

    /// <summary>Whether that version has already been moved to history.</summary>
    public bool IsMoved { get; private set; }

    public bool MoveNext()
    {
        if (_movedLeft && (_storedKey is null || _moved.Current.Key.Span.SequenceCompareTo(_storedKey.Span) < 0))
        {
            (Key, ModRevision) = _moved.Current;
            IsMoved = true;
            _movedLeft = _moved.MoveNext();
            return true;
        }

        if (_storedKey is null)
        {
            return false;
        }

        (Key, ModRevision, IsMoved) = (_storedKey, _storedModRevision, false);
        MoveStored();
        return true;
    }

    public void Dispose()
    {
        _stored.Dispose();
        _keyValues?.Dispose();
        _moved.Dispose();
    }

    /// <summary>Advances to the next key whose version is still stored and belongs to this deletion.</summary>
    private void MoveStored()
    {
        while (_stored.MoveNext())
        {
            if (_deletion.Deletion.Keys is not null)
            {
                (_storedModRevision, _storedLease) = KeyValueCodec.ReadModRevisionAndLease(LatestEntry.KeyValueOf(_stored.Value));
                if (IsOwn(_stored.Key, _storedModRevision, _storedLease))
                {
                    _storedKey = ByteString.CopyFrom(_stored.Key);
                    return;
                }
            }
            else if (ReadNewest(_stored.Key[LeaseKey.Length..])
                && IsOwn(_stored.Key[LeaseKey.Length..], _storedModRevision, _storedLease))
            {
                _storedKey = ByteString.CopyFrom(_stored.Key[LeaseKey.Length..]);
                return;
            }
        }

        _storedKey = null;
    }

    /// <summary>Advances to the current version of an attached key; false if it has none.</summary>
    private bool ReadNewest(ReadOnlySpan<byte> key)
    {
        for (var steps = 0; _keyValuesLeft; steps++)
        {
            var order = _keyValues!.Key.SequenceCompareTo(key);
            if (order == 0)
            {
                (_storedModRevision, _storedLease) = KeyValueCodec.ReadModRevisionAndLease(LatestEntry.KeyValueOf(_keyValues.Value));
                return true;
            }

            if (order > 0)
            {
                return false;
            }

            _keyValuesLeft = steps < MaxSteps ? _keyValues.MoveNext() : _keyValues.Seek(key);
        }

        return false;
    }

    private bool IsOwn(ReadOnlySpan<byte> key, long modRevision, long lease) =>
        DeferredBulkDeletion.Find(_deferred, key, modRevision, lease) is >= 0 and var at
        && _deferred[at].Revision == _deletion.Revision && _deferred[at].FirstSub == _deletion.FirstSub;
}
