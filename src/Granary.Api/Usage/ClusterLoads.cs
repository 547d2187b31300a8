using Google.Protobuf;
using Granary.Api.Membership;
using Granary.Api.Routing;
using Granary.Grains.Replication;
using Granary.Grains.Usage;
using Granary.Grains.Watches;
using Granary.Replication.Engines;

namespace Granary.Api.Usage;

/// <summary>Collects the load of all members. A member that is down delays the result by half a second at most.</summary>
internal sealed class ClusterLoads(MemberLoads own, LocalMember local, IMembers members, OtherReplicas replicas)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromMilliseconds(500);

    /// <inheritdoc cref="MemberLoads.OfThisMember"/>
    public async Task<ClusterLoad> Collect(ByteString? watchedPrefix, CancellationToken cancellationToken)
    {
        // A member without a silo is a witness or has never started, and has no clients.
        var others = members.LastKnown.Where(member => member.Id != local.Id && member.Silo.Length > 0).ToList();
        var asked = Task.WhenAll(others.Select(member => members.Version < ClusterVersion.RangesAndLimits
            ? Task.FromResult<MemberLoad?>(null)
            : replicas.Invoke(member.Silo, (replica, token) => replica.Load(watchedPrefix, token), Timeout, cancellationToken)));
        var here = await own.OfThisMember(watchedPrefix);
        var loads = await asked;
        return new ClusterLoad([here, .. loads.OfType<MemberLoad>()], [.. others.Where((_, i) => loads[i] is null).Select(static member => member.Name)]);
    }
}
