using System.Diagnostics.Metrics;
using Granary.Api.Audit;
using Granary.Api.Calls;
using Granary.Api.Health;
using Granary.Api.Identity;
using Granary.Api.Membership;
using Granary.Api.Metrics;
using Granary.Api.Pipeline;
using Granary.Api.Routing;
using Granary.Api.Routing.Writes;
using Granary.Api.Services;
using Granary.Api.Usage;
using Granary.Grains.Maintenance;
using Granary.Grains.Replication;
using Granary.Grains.Subscriptions;
using Granary.Mvcc.Auth;

namespace Granary.Api.Registration;

/// <summary>Registers the request pipeline and the services behind it.</summary>
internal static class ApiRegistration
{
    /// <summary>
    /// The host also registers the storage, the grains, the backup, <see cref="ITokens"/>, <see cref="IMembers"/>,
    /// <see cref="LongRunningCalls"/> and, if it is enabled, the <see cref="AuditLog"/>.
    /// </summary>
    public static void AddGranaryApi(this IServiceCollection services, ApiOptions options)
    {
        services.AddSingleton(options);

        services.AddSingleton<RequestPipeline>();
        services.AddSingleton<RequestDeadlines>();
        services.AddSingleton<RpcSpans>();
        services.AddSingleton<RpcMethods>();
        services.AddSingleton(provider => new RpcMetrics(EtcdServices.All, provider.GetRequiredService<IMeterFactory>(), options.ExtensiveMetrics));
        services.AddSingleton<SlowRequests>();
        services.AddSingleton<LargeResponses>();
        services.AddSingleton<CallAudit>();
        services.AddSingleton<CallSampling>();
        services.AddSingleton<UserRates>();
        services.AddSingleton<Quota>();
        services.AddSingleton<ClusterQuota>().AddHostedService(static provider => provider.GetRequiredService<ClusterQuota>());
        services.AddSingleton<AdaptiveQuota>().AddHostedService(static provider => provider.GetRequiredService<AdaptiveQuota>());
        services.AddSingleton<IHistoryBudget>(static provider => provider.GetRequiredService<AdaptiveQuota>());
        services.AddSingleton<CallErrors>();

        // An instance, so that the container does not dispose of it while an in-process call is still hashing.
        services.AddSingleton(new Passwords(options.BcryptCost));
        services.AddSingleton<Callers>();
        services.AddSingleton<SessionSharing>();

        services.AddSingleton<LocalMember>();
        services.AddSingleton<GrainRouter>();
        services.AddSingleton<LeaderConnection>();
        services.AddSingleton<LeaderCalls>();
        services.AddSingleton<ReadBarrier>();
        services.AddSingleton<ExactlyOnceWrites>();
        services.AddSingleton<LeaderWrites>();
        services.AddSingleton<Compactions>();
        services.AddSingleton<Keyspace>();
        services.AddSingleton<Alarms>();
        services.AddSingleton<HealthProbe>();
        services.AddSingleton<IHealthProbe>(static provider => provider.GetRequiredService<HealthProbe>());

        services.AddSingleton<RequestSize>();
        services.AddSingleton<KvService>();
        services.AddSingleton<Watches>();
        services.AddSingleton<WatchService>();
        services.AddSingleton<LeaseService>();
        services.AddSingleton<ContenderQueue>();
        services.AddSingleton<LockService>();
        services.AddSingleton<ElectionService>();
        services.AddSingleton<SnapshotCall>();
        services.AddSingleton<MaintenanceService>();
        services.AddSingleton<ClusterService>();
        services.AddSingleton<AuthService>();
        services.AddSingleton<ClusterLoads>();
        services.AddSingleton<KeyspaceAdminService>();
        services.AddSingleton<BackupAdminService>();
        services.AddSingleton<StreamAdminService>().AddSingleton<DeliveringSilos>();
        services.AddSingleton<StoreAdminService>();
        services.AddSingleton<IdentityService>();
    }
}
