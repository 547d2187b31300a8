using System.Diagnostics.Metrics;
using Granary.Api.Audit;
using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Api.Services;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Leases;
using Granary.Grains.Replication;
using Granary.Grains.Watches;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Listening;
using Granary.Hosting.Membership;
using Granary.Mvcc.Auth;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization.Session;

namespace Granary.Hosting.Stores;

/// <summary>The services of the process that a store's services may use. They can resolve no others.</summary>
internal static class ProcessServices
{
    private static readonly Type[] OfAllStores =
    [
        typeof(TimeProvider), typeof(LeaseClock), typeof(IConfiguration), typeof(OwnCommandLine),

        // The silo.
        typeof(IGrainFactory), typeof(ILocalSiloDetails), typeof(ISiloStatusOracle), typeof(IClusterMembershipService),
        typeof(IMembershipTable), typeof(IOptions<ClusterMembershipOptions>), typeof(SerializerSessionPool), typeof(SiloFailure),
        typeof(IClusterManifestProvider), typeof(LocalPhase),

        // The client ports. The audit log exists only if it is configured.
        typeof(IBoundPorts), typeof(ConnectionLimit), typeof(WatchBudget), typeof(AuditLog),
    ];

    // A named store registers its own, or has none.
    private static readonly Type[] OfDefaultStore =
    [
        typeof(IHostApplicationLifetime), typeof(ILoggerFactory), typeof(IMeterFactory), typeof(LongRunningCalls), typeof(ScanSlots),
        typeof(ResponseBudget), typeof(ServerRestart), typeof(IIdentityProviders), typeof(IStoreAdministration),
    ];

    /// <summary>Adds those that the store has not registered itself. They are instances, so the store does not dispose of them.</summary>
    public static void AddTo(IServiceCollection store, IServiceProvider process, bool isNamed)
    {
        foreach (var type in isNamed ? OfAllStores : OfAllStores.Concat(OfDefaultStore))
        {
            if (process.GetService(type) is { } service)
            {
                store.TryAdd(new ServiceDescriptor(type, service));
            }
        }

        store.AddSingleton(typeof(ILogger<>), typeof(Logger<>));
    }
}
