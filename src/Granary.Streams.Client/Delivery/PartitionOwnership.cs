using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Streams.Registry;
using Orleans.Metadata;
using Orleans.Runtime;

namespace Granary.Streams.Delivery;

/// <summary>Assigns each partition to one of the responsive silos that can deliver it, by rendezvous hashing.</summary>
/// <remarks>Silos with different views can both own a partition for a while. That causes only duplicates, so it needs no fencing.</remarks>
internal sealed class PartitionOwnership(
    IClusterManifestProvider manifests, IClusterMembershipService membership, ILocalSiloDetails local, IStreamStore store)
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(1);

    // A silo's partitions are returned only after this time, so that a replay from their checkpoints finishes, and is not repeated often.
    private static readonly TimeSpan RecoveryTime = TimeSpan.FromSeconds(10);

    // The silos that have failed a probe, with the timestamp of the last failure.
    private readonly ConcurrentDictionary<SiloAddress, long> _suspects = new();

    public bool IsOwned(PartitionId partition)
    {
        var own = Weigh(local.SiloAddress, manifests.LocalGrainManifest, partition);
        var others = ActiveSilos().Where(silo => !_suspects.ContainsKey(silo.Key));
        return own > 0 && others.All(silo => Weigh(silo.Key, silo.Value, partition) <= own);
    }

    /// <summary>Whether any active silo can deliver a partition.</summary>
    public bool HasOwner(PartitionId partition) => ActiveSilos().Any(silo => DeliveryProperties.RankOf(silo.Value, partition) > 0);

    /// <summary>Starts the loops that call <paramref name="changed"/> whenever the assignment may have changed.</summary>
    public Task[] Watch(Action changed, CancellationToken cancellationToken)
    {
        return [Follow(manifests.Updates), Follow(membership.MembershipUpdates), ProbeOwners(changed, cancellationToken)];

        async Task Follow(IAsyncEnumerable<object> updates)
        {
            await foreach (var _ in updates.WithCancellation(cancellationToken))
            {
                changed();
            }
        }
    }

    // Orleans declares a silent silo dead late, because that silo must then stop. Delivering its partitions too does it no harm.
    private async Task ProbeOwners(Action changed, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(ProbeInterval, store.ProbeClock);
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            var others = ActiveSilos().Where(silo => !silo.Key.Equals(local.SiloAddress) && DeliveryProperties.CanDeliverAny(silo.Value));
            await Task.WhenAll(others.Select(silo => Probe(silo.Key)));
            foreach (var (silo, failedAt) in _suspects)
            {
                if (Stopwatch.GetElapsedTime(failedAt) > RecoveryTime && _suspects.TryRemove(silo, out _))
                {
                    changed();
                }
            }
        }

        async Task Probe(SiloAddress silo)
        {
            // A member without a leader may be the one that is cut off, and has no new events to deliver.
            if (await store.Responds(silo, ProbeTimeout, cancellationToken) || !store.HasLeader)
            {
                return;
            }

            var isNew = !_suspects.ContainsKey(silo);
            _suspects[silo] = Stopwatch.GetTimestamp();
            if (isNew)
            {
                changed();
            }
        }
    }

    private IEnumerable<KeyValuePair<SiloAddress, GrainManifest>> ActiveSilos()
    {
        var members = membership.CurrentSnapshot;
        return manifests.Current.Silos.Where(silo => members.GetSiloStatus(silo.Key) == SiloStatus.Active);
    }

    // The rank decides first, and among equal ranks the hash. Zero means that the silo cannot deliver the partition.
    private static long Weigh(SiloAddress silo, GrainManifest manifest, PartitionId partition)
    {
        long rank = DeliveryProperties.RankOf(manifest, partition);
        return rank == 0 ? 0 : (rank << 32) | StableHash.ComputeHash($"{partition} {silo.ToParsableString()}");
    }
}
