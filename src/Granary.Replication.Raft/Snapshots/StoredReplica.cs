using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;

namespace Granary.Replication.Raft.Snapshots;

/// <summary>The last record that this member's store holds durably, and its replica once that is open. It is thread-safe.</summary>
internal sealed class StoredReplica
{
    /// <summary>The position of a store that cannot even replay the log from its start.</summary>
    public static readonly RecordIndex Nothing = -1;

    private long _durable = Nothing.Value;
    private volatile Replica? _replica;

    public Replica? Replica
    {
        get => _replica;
        set => _replica = value;
    }

    /// <summary>The last record that the open replica has applied.</summary>
    public RecordIndex Applied => Replica is { } replica ? new RecordIndex(replica.State.AppliedIndex) : Nothing;

    public RecordIndex Durable
    {
        get => new(Interlocked.Read(ref _durable));
        set => Interlocked.Exchange(ref _durable, value.Value);
    }

    /// <param name="state">A store's state; null if filling it was interrupted.</param>
    /// <param name="hasOrigin">Whether the cluster's log starts from restored data.</param>
    public static RecordIndex PositionOf(ReplicaState? state, bool hasOrigin)
    {
        var lacksOrigin = hasOrigin && ReferenceEquals(state, ReplicaState.Initial);
        return state is null || lacksOrigin ? Nothing : new RecordIndex(state.AppliedIndex);
    }

    /// <summary>Flushes the replica if it is open and has new records. One thread calls it.</summary>
    /// <exception cref="Granary.Storage.Stores.StoreFullException">The disk is full.</exception>
    public void Flush()
    {
        if (Replica is { } replica && Applied > Durable)
        {
            Durable = new RecordIndex(replica.Flush());
        }
    }
}
