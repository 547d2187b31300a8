using Granary.Mvcc.Keys;
using Granary.Storage.Binary;
using Granary.Storage.Replicas.Applying;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using Granary.Storage.Stores.WriteBuffer;

namespace Granary.Storage.Copies;

/// <summary>
/// Fills an empty store. With the state of a replica before its first log record, the server that opens the store founds a new cluster. Until the last
/// write, the store is marked as unfinished and no replica can open it.
/// </summary>
internal sealed class StoreFiller : IDisposable
{
    private const int MaxBatchRecords = 1024;
    private const int MaxBatchBytes = 1 << 20;

    // The first synthetic sub-revision for versions that arrive without their event. Their real sub-revisions are unknown, but they must be unique
    // within a revision. No txn has this many changes.
    private const int KeyValuesAlone = 1 << 30;

    // The write buffer takes the place of the memtables: one table is filled, one is drained, and a lookup may pin a third.
    private const int Tables = 3;
    private const long MaxTableBytes = 64 << 20;

    private readonly WriteBufferStore? _buffer;
    private readonly IStore _store;
    private readonly IStoreBatch _batch;
    private readonly EventWriter _events;
    private readonly ByteWriter _key = new();
    private readonly ByteWriter _value = new();

    // The entries that the current batch writes, in stored form; null for a deleted key.
    private readonly Dictionary<byte[], byte[]?> _pending = new(KeyEquality.Instance);
    private readonly Dictionary<byte[], byte[]?>.AlternateLookup<ReadOnlySpan<byte>> _pendingByKey;
    private readonly HashSet<long> _leases = [];
    private readonly bool _leasesComeLast;
    private int _keyValuesAlone;
    private bool _hasCheckpoints;

    // A snapshot of the batches written so far, for lookups; created on demand.
    private IStoreSnapshot? _written;

    /// <param name="store">An empty store.</param>
    /// <param name="leasesComeLast">Whether leases are added after the keys that refer to them, instead of before.</param>
    public StoreFiller(IStore store, bool leasesComeLast = false)
    {
        _leasesComeLast = leasesComeLast;
        _batch = store.CreateBatch();
        _events = new EventWriter(_batch);
        _pendingByKey = _pending.GetAlternateLookup<ReadOnlySpan<byte>>();
        ReplicaState.StoreUnfinished(_batch);
        store.Write(_batch);
        store.Flush();
        if (store is RocksStore rocks)
        {
            _buffer = new WriteBufferStore(rocks, (int)Math.Min(rocks.Options.MemtableBytes / Tables, MaxTableBytes)) { IsBulkLoad = true };
        }

        _store = _buffer ?? store;
    }

    public long Leases => _leases.Count;

    /// <summary>Records added.</summary>
    public long Records { get; private set; }

    /// <summary>The number of changes whose previous version is missing.</summary>
    public long Gaps { get; private set; }

    /// <summary>Bytes of the records that wait for <see cref="Write"/>.</summary>
    public long WaitingBytes { get; private set; }

    /// <summary>Whether enough is buffered that <see cref="Write"/> should be called.</summary>
    public bool IsFull => WaitingBytes >= MaxBatchBytes || _pending.Count >= MaxBatchRecords;

    public void AddLease(long id, long ttlSeconds, long remainingSeconds = 0)
    {
        var lease = new StoredLease(id, ttlSeconds, remainingSeconds);
        _leases.Add(id);
        _hasCheckpoints |= lease.HasCheckpoint;
        lease.Write(_batch, _value);
    }

    /// <summary>A user or a role, as etcd stores it.</summary>
    public void AddAuth(byte kind, ReadOnlySpan<byte> name, ReadOnlySpan<byte> message) => AuthRecords.Put(_batch, kind, name, message);

    /// <summary>Adds a change. The changes of each key must be added in revision order.</summary>
    /// <param name="revision">Its revision and sub-revision.</param>
    /// <param name="keyValue">The key-value that was put; only the key for a delete.</param>
    /// <param name="compacted">The oldest readable revision of this key.</param>
    public void AddChange(RevisionKey revision, in KeyValueWire keyValue, long compacted)
    {
        // A new key has no previous version, so most keys of most databases need no lookup.
        var previous = revision.IsTombstone || keyValue.Version > 1 ? Find(keyValue.Key) : null;
        long previousModRevision = 0;
        long previousLease = 0;
        if (previous is not null)
        {
            var before = KeyValueWire.FromStored(keyValue.Key, LatestEntry.KeyValueOf(previous));
            previousLease = before.Lease;
            previousModRevision = revision.Main > compacted ? before.ModRevision : 0;
        }
        else if (revision.Main > compacted && (revision.IsTombstone || keyValue.Version > 1))
        {
            Gaps++;
        }

        var key = keyValue.Key.ToArray();
        Attach(key, previousLease, keyValue.Lease);
        ReadOnlySpan<byte> versionChain = [];
        if (revision.Main >= compacted)
        {
            _events.Put(revision.Main, (int)revision.Sub, revision.IsTombstone, key, previousModRevision, previousModRevision == 0 ? [] : previous);
            versionChain = _events.VersionChain;
        }

        if (revision.IsTombstone)
        {
            _batch.Delete(Family.Latest, key);
            _pending[key] = null;
        }
        else
        {
            PutLatest(key, keyValue, (int)revision.Sub, versionChain);
        }

        Added(revision.Length, keyValue);
    }

    /// <summary>Adds a version of the base state, which has no event and precedes all changes of its key.</summary>
    public void AddKeyValue(in KeyValueWire keyValue)
    {
        var key = keyValue.Key.ToArray();
        Attach(key, 0, keyValue.Lease);
        PutLatest(key, keyValue, KeyValuesAlone + _keyValuesAlone++, []);
        Added(RevisionKey.Bytes, keyValue);
    }

    /// <summary>Writes the buffered records.</summary>
    public void Write()
    {
        _written?.Dispose();
        _written = null;
        _store.Write(_batch);
        _pending.Clear();
        WaitingBytes = 0;
    }

    /// <summary>Makes the written records durable, which is most of the work of <see cref="Complete"/>.</summary>
    public void Flush() => _store.Flush();

    /// <summary>Writes the remaining records and makes everything durable, so that a replica can open the store.</summary>
    /// <param name="isAuthEnabled">Whether authentication is on.</param>
    /// <param name="authRevision">The revision of users and roles.</param>
    /// <param name="state">The rest of the replica's state.</param>
    public void Complete(bool isAuthEnabled, ulong authRevision, ReplicaState state)
    {
        AuthRecords.PutState(_batch, isAuthEnabled, authRevision, enabledAt: isAuthEnabled ? authRevision : 0);
        Write();
        if (_leasesComeLast)
        {
            MarkThoseWithoutLease();
        }

        _store.Flush();
        if (state.Limits.Count > 0)
        {
            StoredLimits.Put(_batch, state.Limits);
            state = state.WithFormat(StoreFormat.Extended);
        }

        if (_hasCheckpoints)
        {
            state = state.WithFormat(StoreFormat.LeaseCheckpoints);
        }

        // This batch changes only one family, so it is atomic.
        state.Store(_batch, _value, withRanges: true, withMembers: true);
        _store.Write(_batch);
        _store.Flush();
    }

    public void Dispose()
    {
        _written?.Dispose();
        _batch.Dispose();
        _buffer?.Dispose();
    }

    private void PutLatest(byte[] key, in KeyValueWire keyValue, int sub, ReadOnlySpan<byte> versionChain)
    {
        _value.Clear();
        LatestEntry.WriteVersionChain(_value, versionChain);
        _value.Varint(keyValue.CreateRevision);
        _value.Varint(keyValue.ModRevision);
        _value.Varint(keyValue.Version);
        _value.Varint(keyValue.Lease);
        _value.Varint(sub);
        _value.Bytes(keyValue.Value);
        var stored = _value.Written.ToArray();
        _batch.Put(Family.Latest, key, stored);
        _pending[key] = stored;
    }

    private void Added(int revisionBytes, in KeyValueWire keyValue)
    {
        Records++;
        WaitingBytes += revisionBytes + keyValue.Size();
    }

    private byte[]? Find(ReadOnlySpan<byte> key)
    {
        if (_pendingByKey.TryGetValue(key, out var pending))
        {
            return pending;
        }

        _written ??= _store.Snapshot();
        return _written.Read(Family.Latest, key, 0, static (value, _) => value.ToArray());
    }

    // A key may refer to a lease that does not exist, and is still attached. etcd does the same at its next start after a lease with that ID is
    // granted: revoking a lease deletes the keys that refer to it.
    private void Attach(ReadOnlySpan<byte> key, long before, long now)
    {
        if (before == now)
        {
            return;
        }

        if (before != 0)
        {
            _key.Clear();
            LeaseKey.Write(_key, before, key);
            _batch.Delete(Family.LeaseKeys, _key.Written);
        }

        if (now != 0)
        {
            _key.Clear();
            LeaseKey.Write(_key, now, key);
            _batch.Put(Family.LeaseKeys, _key.Written, _leasesComeLast || _leases.Contains(now) ? [] : LeaseKey.WithoutLease);
        }
    }

    private void MarkThoseWithoutLease()
    {
        using var attached = _store.Snapshot();
        using var cursor = attached.ScanOnce(Family.LeaseKeys, [], null);
        while (cursor.MoveNext())
        {
            if (!_leases.Contains(LeaseKey.Id(cursor.Key)))
            {
                _batch.Put(Family.LeaseKeys, cursor.Key, LeaseKey.WithoutLease);
            }
        }

        _store.Write(_batch);
    }

    private sealed class KeyEquality : IEqualityComparer<byte[]>, IAlternateEqualityComparer<ReadOnlySpan<byte>, byte[]>
    {
        public static readonly KeyEquality Instance = new();

        public bool Equals(byte[]? x, byte[]? y) => x.AsSpan().SequenceEqual(y);

        public int GetHashCode(byte[] key) => GetHashCode(key.AsSpan());

        public bool Equals(ReadOnlySpan<byte> alternate, byte[] other) => alternate.SequenceEqual(other);

        public int GetHashCode(ReadOnlySpan<byte> alternate) => KeyComparer.HashOf(alternate);

        public byte[] Create(ReadOnlySpan<byte> alternate) => alternate.ToArray();
    }
}
