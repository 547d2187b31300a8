using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Stores;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Storage.Replicas;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.Replication;

/// <summary>Serves the leader's records and read index to its followers.</summary>
[Reentrant, LeaderPlacement, GrainDirectory(KeyedGrainDirectory.OfTerms)]
internal sealed class ReplicationGrain(Replica replica, ICommitLog log, IRecordRelay? relay = null) : Grain, IReplicationGrain
{
    public async ValueTask<long> ReadIndex(CancellationToken cancellationToken)
    {
        await log.ConfirmLeadership(cancellationToken);
        return replica.State.AppliedIndex;
    }

    public async ValueTask<ReplicatedRecords> Records(long after, CancellationToken cancellationToken) => new(
        relay is null ? null
            : await relay.Read(KeyRangeGrainKey.Term(StoreGrainKey.WithoutStore(this.GetGrainId())), after, cancellationToken),
        replica.Feed.Spans.Encoded);
}
