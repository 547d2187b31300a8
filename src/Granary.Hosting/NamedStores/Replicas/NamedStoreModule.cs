using Granary.Api.Membership;
using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Streams.Subscribers;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>The engine of a named store: a Raft member that has neither a port nor a silo of its own.</summary>
internal sealed class NamedStoreModule(ServerContext server, StoreEnvironment environment, IReplicaHost host)
    : RaftModule(server, environment.Network)
{
    public override void AddStoreServices(IServiceCollection services)
    {
        AddReplication(services);
        services.AddSingleton<ClusterMembers>().AddSingleton<IMembers>(
            provider => new NamedStoreMembers(provider.GetRequiredService<ClusterMembers>(), environment.Catalog, Options.Named!.Id));

        // The silo's own instances read the default store.
        services.AddSingleton<WatchSubscriber>().AddSingleton<WatchStreamMetrics>();
    }

    /// <summary>Only waits until the store has accepted this replica.</summary>
    public override Task AddSiloMembership(IServiceCollection services, CancellationToken cancellationToken) =>
        Raft!.Member.Registered.WaitAsync(cancellationToken);

    protected override RaftEngineOptions Adjust(RaftEngineOptions settings) => settings with
    {
        Host = host,
        Journal = environment.JournalIn,
        Directory = new RaftDirectory(settings.Directory.Path) { Remedy = ReplicaDirectory.Remedy(Options, Options.Named!.Name) },
    };
}
