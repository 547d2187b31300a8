using Granary.Client;
using Granary.Orleans.Clustering;
using Granary.Orleans.Server.Deployments;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Silos;

/// <summary>Prepares the join of a silo whose process has a durable replica.</summary>
internal sealed partial class SiloAdmission(
    Deployment deployment, IGranaryClient client, IOptions<ClusterOptions> cluster, ILocalSiloDetails silo, ILogger<SiloAdmission> logger,
    IMembershipTable table) : ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services) => services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SiloAdmission>();

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (deployment is { Server.HasDataDirectory: true, IsTestCluster: false })
        {
            lifecycle.Subscribe(nameof(SiloAdmission), ServiceLifecycleStage.RuntimeInitialize, token =>
                StartRetries.Run(() => Prepare(token), StartRetries.IsOutageOrShortage, logger, token));
        }
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "The silos find each other by {Table}. Grains lose state unless exactly the silos of one cluster share this store. " +
        "To ensure that, remove UseLocalhostClustering() or the like.")]
    private static partial void LogOtherTable(ILogger logger, string table);

    private async Task<bool> Prepare(CancellationToken cancellationToken)
    {
        if (table is GranaryMembershipTable)
        {
            await RetireDiscardedMembers(cancellationToken);
            await RetirePredecessor(cancellationToken);
        }
        else
        {
            LogOtherTable(logger, table.GetType().Name);
        }

        return true;
    }

    // A forced start has removed all other members. Orleans would wait a minute and a half for their silos.
    private async Task RetireDiscardedMembers(CancellationToken cancellationToken)
    {
        if (!deployment.Server!.Raft.ForcesNewCluster)
        {
            return;
        }

        var keys = new MembershipKeys(cluster.Value.ClusterId);
        var read = await client.RangeAsync(keys.All, cancellationToken: cancellationToken);
        foreach (var last in new ListedSilos(keys, read.KeyValues).SiloOfMember.Values)
        {
            await table.Retire(last, silo.SiloAddress, cancellationToken);
        }
    }

    // This process has locked the member's data directory, so the member's previous silo is gone. Orleans knows that only if it had the
    // same address, and would otherwise probe it for a long time before this silo could join.
    private async Task RetirePredecessor(CancellationToken cancellationToken)
    {
        var key = new MembershipKeys(cluster.Value.ClusterId).SiloOfMember((await client.GetStatusAsync(cancellationToken)).MemberId);
        if (await client.GetAsync(key, cancellationToken) is { } last)
        {
            await table.Retire(SiloAddress.FromParsableString(last.Value.ToString()), silo.SiloAddress, cancellationToken);
        }

        await client.PutAsync(key, silo.SiloAddress.ToParsableString(), cancellationToken: cancellationToken);
    }
}
