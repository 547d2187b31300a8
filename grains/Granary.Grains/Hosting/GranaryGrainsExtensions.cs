using Granary.Grains.Balancing;
using Granary.Grains.KeyRanges;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.KeyRanges.Reads;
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
using Granary.Storage.Scans;
using Granary.Streams.Hosting;
using Granary.Streams.Subscribers;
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
    /// <summary>Adds what the grains need once per process: serializers, placement, stream providers and budgets.</summary>
    public static ISiloBuilder AddGranaryGrains(this ISiloBuilder silo, KeyRangeOptions options)
    {
        var services = silo.Services;
        services.TryAddSingleton(TimeProvider.System);
        services.TryAddSingleton(static provider => new LeaseClock(provider.GetRequiredService<TimeProvider>()));
        services.AddMetrics();
        services.AddSingleton(new ScanSlots(ScanThreads.Ranges.MaximumConcurrencyLevel, options.MaxWaitingScans));
        services.AddSingleton(new ResponseBudget(options.ResponseMemoryBytes, Environment.ProcessorCount));
        services.AddSingleton(new WatchBudget(options.ResponseMemoryBytes / 2));
        services.AddGranarySerialization();
        ReplicaStreams.AddTo(services);
        services.AddSingleton<GrainHomes>().AddSingleton<LocalPhase>();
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

    /// <summary>Adds the services of one store's grains. The caller has opened the storage, and closes it.</summary>
    public static IServiceCollection AddGranaryStore(
        this IServiceCollection services, KeyRangeOptions options, Replica replica, ICommitLog log, ILeadership leadership)
    {
        services.AddSingleton(options).AddSingleton(replica).AddSingleton(log).AddSingleton(leadership);
        services.AddSingleton<KeyRangeMetrics>().AddSingleton<WatchMetrics>().AddSingleton<LeaseMetrics>();
        services.AddSingleton(provider => new StoreGrainFactory(provider.GetRequiredService<IGrainFactory>(), options.StoreId));
        services.AddSingleton<LatchTable>();
        services.AddSingleton<CompactionWorker>();
        services.AddSingleton<IHostedService>(provider => provider.GetRequiredService<CompactionWorker>());
        services.AddSingleton(options.AutoCompaction);
        services.AddSingleton<AutoCompaction>();
        services.AddSingleton<IHostedService>(provider => provider.GetRequiredService<AutoCompaction>());
        services.AddSingleton<HistoryCoverage>();
        services.AddSingleton<IHostedService>(provider => provider.GetRequiredService<HistoryCoverage>());
        services.AddSingleton(options.Balancing);
        services.AddHostedService<RangeBalancer>();
        services.AddSingleton<RequestSamples>().AddSingleton<MemberLoads>().AddHostedService<UsageScans>();
        services.AddSingleton<WatchStreams>().AddSingleton<WatchSubscriber>();
        services.AddHostedService<LeaseStart>();
        services.AddSingleton<ForwardedWrites>();
        services.AddSingleton<RangeWriters>();
        services.AddSingleton<LeaseQueries>();
        services.AddSingleton<KeyReads>();
        services.AddSingleton<ReplicaMaintenance>();
        services.AddSingleton<OtherReplicas>().AddSingleton<ReplicaSilos>();
        return services;
    }

    /// <summary>Adds the roles and the engine of a store that has several members. The caller has opened them, and closes them.</summary>
    public static IServiceCollection AddGranaryReplication(this IServiceCollection services, RoleLoop roles, IClusterEngine engine)
    {
        services.AddSingleton(roles).AddSingleton(engine).AddSingleton(engine.Members);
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
