using Google.Protobuf;
using Granary.Grains.Usage;

namespace Granary.Grains.Replication;

/// <summary>Lets other silos query one silo's replica. Its key is the silo's address.</summary>
[Alias("Granary.IReplicaGrain")]
public interface IReplicaGrain : IGrainWithStringKey
{
    /// <summary>The last record that the replica has.</summary>
    [Alias("AppliedIndex")]
    ValueTask<long> AppliedIndex(CancellationToken cancellationToken);

    /// <summary>
    /// This silo's member ID if it can become the leader: it has joined, is not a learner, and has disk space. Otherwise 0.
    /// </summary>
    [Alias("Successor")]
    ValueTask<ulong> Successor(CancellationToken cancellationToken);

    /// <summary>
    /// Waits for a revision and returns the hash of the key-values at it. Null if the revision is compacted, or the silo has not joined yet.
    /// </summary>
    [Alias("HashAt")]
    ValueTask<ReplicaHash?> HashAt(long revision, CancellationToken cancellationToken);

    /// <summary>The member's recent requests, and its watchers of a prefix unless that is null. It requires cluster version 2.</summary>
    [Alias("Load")]
    ValueTask<MemberLoad> Load(ByteString? watchedPrefix, CancellationToken cancellationToken);

    /// <summary>How far the member's stop has progressed. Only a silo whose membership row says so has this method.</summary>
    [Alias("Phase")]
    ValueTask<MemberPhase> Phase();
}
