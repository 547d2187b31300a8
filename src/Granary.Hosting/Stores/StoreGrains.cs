using System.Diagnostics.CodeAnalysis;
using Granary.Grains.Identity;
using Granary.Grains.KeyRanges;
using Granary.Grains.Leases;
using Granary.Grains.Replication;
using Granary.Grains.Subscriptions;
using Granary.Grains.Watches;
using Orleans.Metadata;

namespace Granary.Hosting.Stores;

/// <summary>The grains that belong to a store. They are listed, so that the native compiler sees which constructors are used.</summary>
internal static class StoreGrains
{
    public static void AddTo(IServiceCollection silo, IServiceProvider store)
    {
        silo.AddSingleton<StoreActivations>();
        Add<KeyRangeGrain>(silo, store);
        Add<KeyRangeReaderGrain>(silo, store);
        Add<KeyspaceGrain>(silo, store);
        Add<LeaseGrain>(silo, store);
        Add<ReplicaGrain>(silo, store);
        Add<ReplicationGrain>(silo, store);
        Add<SessionGrain>(silo, store);
        Add<SubscriptionAdminGrain>(silo, store);
        Add<WatchHubGrain>(silo, store);
    }

    private static void Add<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] TGrain>(
        IServiceCollection silo, IServiceProvider store)
    {
        silo.AddSingleton<IConfigureGrainTypeComponents>(services => new StoreGrainActivator(
            typeof(TGrain), services.GetRequiredService<GrainTypeResolver>(), store, services.GetRequiredService<StoreActivations>()));
    }
}
