using Granary.Client;
using Granary.Orleans.Clustering;
using Granary.Orleans.Server.Deployments;
using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Granary.Orleans.Server.Silos;

/// <summary>Refuses to join silos that use another store, which is possible if they find each other through another provider.</summary>
internal sealed class SharedStoreCheck(
    IServiceProvider services,
    Deployment deployment,
    IGranaryClient client,
    IMembershipTable table,
    ILocalSiloDetails local,
    IOptions<ClusterOptions> cluster,
    ILogger<SharedStoreCheck> logger) : ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services)
    {
        SameStoreService.AddTo(services);
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SharedStoreCheck>();
    }

    public void Participate(ISiloLifecycle lifecycle)
    {
        if (table is not GranaryMembershipTable && !deployment.IsTestCluster)
        {
            StartStep.CheckSharedStore.RunWithRetries(lifecycle, Check, logger);
        }
    }

    private async Task Check(CancellationToken cancellationToken)
    {
        var others = services.GetRequiredService<IClusterMembershipService>().CurrentSnapshot.Members.Values
            .Where(static member => member.Status is SiloStatus.Joining or SiloStatus.Active)
            .Select(static member => member.SiloAddress)
            .Where(silo => !silo.Endpoint.Equals(local.SiloAddress.Endpoint))
            .ToList();
        if (others.Count == 0)
        {
            return;
        }

        var key = new MembershipKeys(cluster.Value.ClusterId).Origin(local.SiloAddress);
        var read = await client.RangeAsync(KeyRange.Of(key), cancellationToken: cancellationToken);
        await client.PutAsync(key, SiloOrigin.Now(read.ClusterId).Encode(), cancellationToken: cancellationToken);
        var findings = await Task.WhenAll(others.Select(silo => HasOtherStore(silo, cancellationToken)));
        await client.DeleteAsync(key, cancellationToken: cancellationToken);
        if (Array.IndexOf(findings, true) is >= 0 and var index)
        {
            throw new OrleansConfigurationException(
                $"Granary cannot start: the silo {others[index]}, which this one has found through {table.GetType().Name}, uses another " +
                "store, so a grain's state would depend on where it runs. Give all instances the same Granary:InitialCluster or " +
                "ConnectionStrings:granary.");
        }
    }

    private async Task<bool> HasOtherStore(SiloAddress silo, CancellationToken cancellationToken)
    {
        try
        {
            var other = services.GetRequiredService<SameStoreService.Client>().Of(silo);
            return !await other.HasOriginOf(local.SiloAddress, cancellationToken);
        }
        catch (Exception exception) when (exception is not GranaryException && !cancellationToken.IsCancellationRequested)
        {
            // The silo is gone, or does not have the service. Orleans joins no active silo that it cannot reach.
            return false;
        }
    }
}
