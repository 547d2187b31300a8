using Google.Protobuf;
using Granary.Grains.Placement;
using Granary.Grains.Usage;
using Granary.Grains.Watches;
using Granary.Replication;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Scans;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.Replication;

/// <summary>Serves queries about this silo's replica.</summary>
[Reentrant, SiloPlacement, GrainDirectory(KeyedGrainDirectory.OfSilos)]
internal sealed class ReplicaGrain(Replica replica, ILeadership leadership, ICommitLog log, MemberLoads loads, LocalPhase phase)
    : Grain, IReplicaGrain
{
    public ValueTask<long> AppliedIndex(CancellationToken cancellationToken) => new(replica.State.AppliedIndex);

    public ValueTask<ulong> Successor(CancellationToken cancellationToken) =>
        new(leadership.IsLearner || log.NoSpaceReason is not null ? 0 : leadership.MemberId);

    public ValueTask<MemberLoad> Load(ByteString? watchedPrefix, CancellationToken cancellationToken) => loads.OfThisMember(watchedPrefix);

    public ValueTask<MemberPhase> Phase() => new(phase.Current);

    public async ValueTask<ReplicaHash?> HashAt(long revision, CancellationToken cancellationToken)
    {
        await leadership.WaitForRevision(new StoreRevision(revision), cancellationToken);
        using var view = replica.View();
        if (leadership.MemberId == 0 || revision < view.CompactedRevision)
        {
            return null;
        }

        var hash = await ScanThreads.Bulk.Run(() => StateHash.Of(view, revision, cancellationToken), cancellationToken);
        return new ReplicaHash(leadership.MemberId, hash, view.CompactedRevision);
    }
}
