using System.Buffers.Binary;
using System.Text;
using Granary.Mvcc.Limits;
using Granary.Protos;
using Granary.Snapshots.Bolt;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;

namespace Granary.Snapshots;

/// <summary>Fills an empty store with what a snapshot holds.</summary>
public sealed class SnapshotLoad
{
    private const long MaxRevision = RevisionBumpRecord.MaxRevision;

    private readonly SnapshotFile _source;
    private readonly StoreFiller _filler;
    private readonly Task _verifying;

    private SnapshotLoad(SnapshotFile source, StoreFiller filler, Task verifying)
    {
        _source = source;
        _filler = filler;
        _verifying = verifying;
    }

    /// <param name="source">What to load.</param>
    /// <param name="store">An empty store.</param>
    /// <param name="bump">The amount to add to the source's revision. If it is not 0, all earlier revisions are compacted.</param>
    /// <param name="authOff">Whether authentication is off from now on, though it is on in the source.</param>
    /// <param name="progress">Called with the bytes of records loaded since the previous call.</param>
    /// <param name="cancellationToken">A token that cancels the operation; the store stays unfinished.</param>
    /// <exception cref="BoltDamagedException">The file is malformed.</exception>
    /// <exception cref="SnapshotRefusedException">The revision would be too large.</exception>
    public static RestoredCounts Run(
        SnapshotFile source, IStore store, ulong bump, bool authOff, Action<long>? progress, CancellationToken cancellationToken) =>
        RunWhileVerifying(source, store, bump, authOff, progress, Task.CompletedTask, cancellationToken);

    /// <summary>Loads a snapshot whose hash is still being verified. If that task fails, the load stops and stays unfinished.</summary>
    public static RestoredCounts RunWhileVerifying(
        SnapshotFile source, IStore store, ulong bump, bool authOff, Action<long>? progress, Task verifying,
        CancellationToken cancellationToken)
    {
        using var filler = new StoreFiller(store);
        return new SnapshotLoad(source, filler, verifying).Run(bump, authOff, progress, cancellationToken);
    }

    /// <summary>Increases the revision and compacts to it. The server removes the unreadable history, as after any compaction.</summary>
    /// <exception cref="SnapshotRefusedException">The revision would be too large.</exception>
    internal static ReplicaState Bumped(ReplicaState state, ulong bump) =>
        bump == 0 ? state
        : bump <= (ulong)(MaxRevision - state.Revision) ? state with { Revision = state.Revision + (long)bump, CompactedRevision = state.Revision + (long)bump }
        : throw new SnapshotRefusedException($"the revision {state.Revision} cannot be increased by {bump}");

    private RestoredCounts Run(ulong bump, bool authOff, Action<long>? progress, CancellationToken cancellationToken)
    {
        LoadLeases();
        var lastRevision = LoadKeys(progress, cancellationToken);
        var users = LoadAuth(EtcdBackend.Users, AuthRecords.User);
        var roles = LoadAuth(EtcdBackend.Roles, AuthRecords.Role);
        var isAuthEnabled = _source.IsAuthEnabled && !authOff;
        var alarms = ReadAlarms();

        // Compaction may have removed all records of the last revisions.
        var revision = Math.Max(1, Math.Max(lastRevision, _source.CompactedRevision));
        if (revision > MaxRevision)
        {
            throw new SnapshotRefusedException($"the revision {revision} is implausibly large");
        }

        var state = Bumped(ReplicaState.Initial with { Revision = revision, CompactedRevision = _source.CompactedRevision, Alarms = alarms, Limits = ReadLimits() }, bump);
        _filler.Flush();
        _verifying.GetAwaiter().GetResult();
        _filler.Complete(isAuthEnabled, _source.AuthRevision, state with { IsRestored = true });
        return new RestoredCounts(state.Revision, state.CompactedRevision, _filler.Records, _filler.Leases, users, roles, isAuthEnabled, alarms.Count, _filler.Gaps);
    }

    private void LoadLeases()
    {
        var bucket = _source.Bucket(EtcdBackend.Leases);
        while (bucket?.MoveNext() is true)
        {
            var lease = Message<Protos.Stored.Lease>(bucket, bucket.Value, "lease");
            if (bucket.Key.Length != sizeof(long) || BinaryPrimitives.ReadInt64BigEndian(bucket.Key) != lease.ID || lease.TTL <= 0)
            {
                throw Damaged(bucket, "a lease has an ID that differs from its key, or has no TTL");
            }

            _filler.AddLease(lease.ID, lease.TTL, lease.RemainingTTL);
        }

        _filler.Write();
    }

    private long LoadAuth(ReadOnlySpan<byte> bucketName, byte kind)
    {
        var count = 0L;
        var bucket = _source.Bucket(bucketName);
        while (bucket?.MoveNext() is true)
        {
            if (kind == AuthRecords.User)
            {
                Message<User>(bucket, bucket.Value, "user");
            }
            else
            {
                Message<Role>(bucket, bucket.Value, "role");
            }

            _filler.AddAuth(kind, bucket.Key, bucket.Value);
            count++;
        }

        return count;
    }

    // Like etcd's restore, keep all alarms, although the members that raised them no longer exist. Each stays active until it is disarmed.
    private List<AlarmMember> ReadAlarms()
    {
        var alarms = new List<AlarmMember>();
        var bucket = _source.Bucket(EtcdBackend.Alarms);
        while (bucket?.MoveNext() is true)
        {
            alarms.Add(Message<AlarmMember>(bucket, bucket.Key, "alarm"));
        }

        return alarms;
    }

    private LimitSet ReadLimits()
    {
        var bucket = _source.Bucket(EtcdBackend.Granary);
        while (bucket?.MoveNext() is true)
        {
            if (bucket.Key.SequenceEqual(EtcdBackend.Limits))
            {
                try
                {
                    return StoredLimits.Decode(bucket.Value);
                }
                catch (InvalidDataException exception)
                {
                    throw Damaged(bucket, $"the limits cannot be read: {exception.Message}");
                }
            }
        }

        return LimitSet.Empty;
    }

    private long LoadKeys(Action<long>? progress, CancellationToken cancellationToken)
    {
        var bucket = _source.Bucket(EtcdBackend.Keys)!;
        var compacted = _source.CompactedRevision;
        var last = 0L;
        while (bucket.MoveNext())
        {
            if (!RevisionKey.TryRead(bucket.Key, out var revision) || bucket.IsBucket || revision.Sub > int.MaxValue)
            {
                throw Damaged(bucket, "a record in the key bucket has a key that is not a revision");
            }

            if (bucket.Value.IsEmpty && !revision.IsTombstone)
            {
                // etcdutl writes this record when it bumps the revision. It belongs to no key.
                last = revision.Main;
                continue;
            }

            var keyValue = ReadKeyValue(bucket, revision);
            _filler.AddChange(revision, keyValue, compacted);
            last = revision.Main;
            if (_filler.IsFull)
            {
                progress?.Invoke(_filler.WaitingBytes);
                cancellationToken.ThrowIfCancellationRequested();
                if (_verifying.IsFaulted)
                {
                    _verifying.GetAwaiter().GetResult();
                }

                _filler.Write();
            }
        }

        progress?.Invoke(_filler.WaitingBytes);
        _filler.Write();
        return last;
    }

    private KeyValueWire ReadKeyValue(BoltCursor bucket, RevisionKey revision)
    {
        try
        {
            var keyValue = KeyValueWire.Read(bucket.Value);
            return keyValue.Key.IsEmpty ? throw Damaged(bucket, $"the record of revision {revision.Main} has no key")
                : revision.IsTombstone && keyValue.Lease != 0 ? throw Damaged(bucket, $"the record of revision {revision.Main} deletes a key and gives it a lease")
                : !revision.IsTombstone && !IsOf(revision.Main, keyValue)
                    ? throw Damaged(bucket, $"the record of revision {revision.Main} is inconsistent: create revision {keyValue.CreateRevision}, mod revision {keyValue.ModRevision}, version {keyValue.Version}")
                : keyValue;
        }
        catch (InvalidDataException exception)
        {
            throw Damaged(bucket, $"the record of revision {revision.Main} cannot be read: {exception.Message}");
        }
    }

    // The restore relies on this invariant: only version 1 of a key has no predecessor.
    private static bool IsOf(long revision, in KeyValueWire keyValue) =>
        keyValue.ModRevision == revision && keyValue.Version > 0 && keyValue.CreateRevision > 0 && keyValue.CreateRevision <= revision
        && keyValue.Version == 1 == (keyValue.CreateRevision == revision);

    private T Message<T>(BoltCursor bucket, ReadOnlySpan<byte> stored, string what)
        where T : Google.Protobuf.IMessage<T>, new()
    {
        try
        {
            return new Google.Protobuf.MessageParser<T>(static () => new T()).ParseFrom(stored);
        }
        catch (Google.Protobuf.InvalidProtocolBufferException exception)
        {
            throw Damaged(bucket, $"the {what} {Encoding.UTF8.GetString(bucket.Key)} cannot be read: {exception.Message}");
        }
    }

    private BoltDamagedException Damaged(BoltCursor bucket, string damage) => new(_source.Path, bucket.Offset, damage);
}
