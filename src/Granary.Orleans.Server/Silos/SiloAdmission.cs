using Granary.Client;
using Granary.Orleans.Clustering;
using Granary.Orleans.Server.Deployments;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Silos;

/// <summary>Prepares the join of a silo whose process has a durable replica.</summary>
internal sealed class SiloAdmission(
    Deployment deployment, IGranaryClient client, IOptions<ClusterOptions> cluster, ILocalSiloDetails silo, ILogger<SiloAdmission> logger,
    IMembershipTable table) : ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services) => services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SiloAdmission>();

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (deployment is { Server.HasDataDirectory: true, IsTestCluster: false } && table is GranaryMembershipTable)
        {
            StartStep.RetireEarlierSilos.RunWithRetries(lifecycle, Prepare, logger);
        }
    }

    private async Task Prepare(CancellationToken cancellationToken)
    {
        await RetireDiscardedMembers(cancellationToken);
        await RetirePredecessor(cancellationToken);
    }

    // A forced start has removed members. Orleans would wait a minute and a half for their silos.
    private async Task RetireDiscardedMembers(CancellationToken cancellationToken)
    {
        if (!deployment.Server!.Raft.ForcesNewCluster)
        {
            return;
        }

        var keys = new MembershipKeys(cluster.Value.ClusterId);
        var read = await client.RangeAsync(keys.All, cancellationToken: cancellationToken);
        var members = await client.Administration.ListMembersAsync(cancellationToken);
        var silos = new ListedSilos(keys, read.KeyValues).SiloOfMember;
        foreach (var discarded in silos.Keys.Except(members.Select(static member => member.Id)))
        {
            await table.Retire(silos[discarded], new SiloEvidence { IsDiscarded = true }, silo.SiloAddress, cancellationToken);
        }
    }

    // This process has locked the member's data directory, so the member's previous silo is gone. Orleans knows that only if it had the
    // same address, and would otherwise probe it for a long time before this silo could join.
    private async Task RetirePredecessor(CancellationToken cancellationToken)
    {
        var key = new MembershipKeys(cluster.Value.ClusterId).SiloOfMember((await client.GetStatusAsync(cancellationToken)).MemberId);
        if (await client.GetAsync(key, cancellationToken) is { } last)
        {
            var predecessor = SiloAddress.FromParsableString(last.Value.ToString());
            await table.Retire(predecessor, new SiloEvidence { IsReplaced = true }, silo.SiloAddress, cancellationToken);
        }

        await client.PutAsync(key, silo.SiloAddress.ToParsableString(), cancellationToken: cancellationToken);
    }
}
