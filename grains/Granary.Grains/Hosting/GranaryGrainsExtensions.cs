using Granary.Grains.Balancing;
using Granary.Grains.KeyRanges;
using Granary.Grains.Leases;
using Granary.Grains.Maintenance;
using Granary.Grains.Placement;
using Granary.Grains.Replication;
using Granary.Grains.Serialization;
using Granary.Grains.Usage;
using Granary.Grains.Watches;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Roles;
using Granary.Replication.Transitions;
using Granary.Storage.Replicas;
using Granary.Streams;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Runtime.Hosting;

namespace Granary.Grains.Hosting;

/// <summary>Registers Granary's grains with a silo.</summary>
public static class GranaryGrainsExtensions
{
    /// <summary>Adds the grains. <see cref="AddGranaryStorage(IServiceCollection, Replica, ICommitLog)"/> adds the storage that they use.</summary>
    public static ISiloBuilder AddGranaryGrains(this ISiloBuilder silo, KeyRangeOptions options)
    {
        var services = silo.Services;
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton(static provider => new LeaseClock(provider.GetRequiredService<TimeProvider>()));
        services.AddSingleton(options);
        services.AddMetrics().AddSingleton<KeyRangeMetrics>().AddSingleton<WatchMetrics>().AddSingleton<LeaseMetrics>();
        services.AddSingleton<LatchTable>();
        services.AddSingleton(new ScanSlots(2 * Environment.ProcessorCount, options.MaxWaitingScans));
        services.AddSingleton(new ResponseBudget(options.ResponseMemoryBytes, Environment.ProcessorCount));
        services.AddSingleton<CompactionWorker>();
        services.AddSingleton<IHostedService>(provider => provider.GetRequiredService<CompactionWorker>());
        services.AddSingleton(options.AutoCompaction);
        services.AddHostedService<AutoCompaction>();
        services.AddSingleton(options.Balancing);
        services.AddHostedService<RangeBalancer>();
        services.AddSingleton<RequestSamples>().AddSingleton<MemberLoads>().AddHostedService<UsageScans>();
        services.AddGranarySerialization();
        services.AddSingleton(new WatchBudget(options.ResponseMemoryBytes / 2)).AddSingleton<WatchStreams>();
        silo.AddGranaryStreams();
        services.AddHostedService<LeaseStart>();
        services.AddSingleton<ForwardedCalls>();
        services.AddSingleton<RangeWriters>();
        services.AddSingleton<KeyReads>();
        services.AddSingleton<ReplicaMaintenance>();
        services.AddSingleton<GrainHomes>().AddSingleton<OtherReplicas>();
        services.AddPlacementDirector<LeaderPlacementStrategy, LeaderPlacementDirector>();
        services.AddPlacementDirector<SiloPlacementStrategy, SiloPlacementDirector>();
        silo.AddGrainDirectory(
            KeyedGrainDirectory.OfTerms, static (provider, _) => new KeyedGrainDirectory(provider.GetRequiredService<GrainHomes>().OfTerm));
        silo.AddGrainDirectory(KeyedGrainDirectory.OfThisSilo, static (provider, _) =>
        {
            var here = provider.GetRequiredService<ILocalSiloDetails>().SiloAddress;
            return new KeyedGrainDirectory(_ => here);
        });
        silo.AddGrainDirectory(KeyedGrainDirectory.OfSilos, static (_, _) => new KeyedGrainDirectory(GrainHomes.OfSilo));
        return silo;
    }

    /// <summary>Adds the replica and the log of a server that is not part of a cluster. The caller has opened them, and closes them.</summary>
    public static IServiceCollection AddGranaryStorage(this IServiceCollection services, Replica replica, ICommitLog log) =>
        services.AddSingleton(replica).AddSingleton(log).AddSingleton<SoleLeadership>()
            .AddSingleton<ILeadership>(static provider => provider.GetRequiredService<SoleLeadership>());

    /// <summary>Adds the replica, the roles and the engine of a cluster member. The caller has opened them, and closes them.</summary>
    public static IServiceCollection AddGranaryStorage(this IServiceCollection services, Replica replica, RoleLoop roles, IClusterEngine engine)
    {
        services.AddSingleton(replica).AddSingleton(roles).AddSingleton(roles.Log).AddSingleton(roles.Leadership).AddSingleton(engine).AddSingleton(engine.Members);
        engine.AddMembershipTable(services);
        if (roles.Relay is { } relay)
        {
            services.AddSingleton(relay).AddHostedService<ReplicationWorker>();
        }

        services.AddSingleton<ReplicaComparison>();
        services.AddHostedService<CorruptionCheck>();
        services.AddHostedService<FullDiskTransfer>();
        return services;
    }

    /// <summary>Allows protobuf messages as arguments and results of grain calls.</summary>
    public static IServiceCollection AddGranarySerialization(this IServiceCollection services) => ProtobufCodec.AddTo(services);
}
