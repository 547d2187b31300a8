using System.Diagnostics.Metrics;
using Granary.Api.Audit;
using Granary.Api.Calls;
using Granary.Api.Membership;
using Granary.Api.Services;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.Reads;
using Granary.Grains.Leases;
using Granary.Grains.Watches;
using Granary.Hosting.Lifetime;
using Granary.Hosting.Membership;
using Granary.Mvcc.Auth;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Serialization.Session;

namespace Granary.Hosting.Stores;

/// <summary>The services of the process that a store's services may use. They can resolve no others.</summary>
internal static class ProcessServices
{
    private static readonly Type[] Shared =
    [
        // The host.
        typeof(IHostApplicationLifetime), typeof(ServerRestart), typeof(TimeProvider), typeof(LeaseClock), typeof(ILoggerFactory),
        typeof(IMeterFactory),

        // The silo.
        typeof(IGrainFactory), typeof(ILocalSiloDetails), typeof(ISiloStatusOracle), typeof(IClusterMembershipService),
        typeof(IMembershipTable), typeof(IOptions<ClusterMembershipOptions>), typeof(SerializerSessionPool), typeof(SiloFailure),
        typeof(IClusterManifestProvider),

        // The client ports. The last two exist only if they are configured.
        typeof(IBoundPorts), typeof(LongRunningCalls), typeof(AuditLog), typeof(IIdentityProviders),

        // Only the default store gets this.
        typeof(IStoreAdministration),

        // The budgets.
        typeof(ScanSlots), typeof(ResponseBudget), typeof(WatchBudget),
    ];

    /// <summary>Adds those that the store has not registered itself. They are instances, so the store does not dispose of them.</summary>
    public static void AddTo(IServiceCollection store, IServiceProvider process)
    {
        foreach (var type in Shared)
        {
            if (process.GetService(type) is { } service)
            {
                store.TryAdd(new ServiceDescriptor(type, service));
            }
        }

        // AddLogging would also add IOptions<T>, whose defaults would hide the silo's options from a grain.
        store.AddSingleton(typeof(ILogger<>), typeof(Logger<>));
    }
}
