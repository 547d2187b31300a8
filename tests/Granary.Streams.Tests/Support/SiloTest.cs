using System.Collections.Concurrent;
using System.Text.Json;
using Granary.Client;
using Granary.Grains.Hosting;
using Granary.Orleans.Streams;
using Granary.Streams.Delivery;
using Granary.Streams.Hosting;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Tests.Processes;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Metadata;
using Orleans.Streams;
using Orleans.TestingHost;

namespace Granary.Streams.Tests.Support;

/// <summary>A test on TestingHost silos. Up to three of them have a replica each, or all use a separate store.</summary>
/// <param name="separate">The separate store, or null for replicas.</param>
public abstract class SiloTest(Product? separate = null) : IAsyncLifetime
{
    private readonly ConcurrentDictionary<string, Script> _scripts = new();
    private InProcessTestCluster? _cluster;
    private int _started = -1;

    internal KeyWriter Store { get; private set; } = null!;

    internal TestStore Local => (TestStore)Store;

    internal RemoteStore Remote => (RemoteStore)Store;

    /// <summary>The ServiceId of the cluster that starts next.</summary>
    internal string ServiceId { get; set; } = "tests";

    internal RecordedLog Warnings { get; } = new();

    internal InProcessTestCluster Cluster => _cluster!;

    /// <summary>Whether the silos that start from now on are like plain servers, without durable subscriptions.</summary>
    internal bool IsPlain { get; set; }

    internal IEnumerable<int> CursorCounts =>
        Cluster.GetActiveSilos().Select(static silo => silo.ServiceProvider.GetRequiredService<CommitFanOut>().CursorCount);

    public async ValueTask InitializeAsync() =>
        Store = separate is { } product ? await RemoteStore.Start(product) : new TestStore(replicas: 3);

    public async ValueTask DisposeAsync()
    {
        await (_cluster?.DisposeAsync() ?? default);
        (Store as TestStore)?.Dispose();
        await ((Store as RemoteStore)?.DisposeAsync() ?? default);
        GC.SuppressFinalize(this);
    }

    internal static void RemoveImplicitSubscribers(ISiloBuilder silo) => silo.Services.PostConfigure<GrainTypeOptions>(
        static grains => grains.Classes.ExceptWith([typeof(ScriptedGrain), typeof(JournalGrain), typeof(GuidGrain), typeof(NumberGrain)]));

    /// <summary>Returns null until a silo without a replica has started its agent.</summary>
    internal static DeliveryAgent? AgentOf(InProcessSiloHandle silo) =>
        silo.ServiceProvider.GetService<DeliveryAgent>() ?? silo.ServiceProvider.GetService<RemoteDelivery>()?.Agent;

    /// <summary>The subscribers to which a silo delivers.</summary>
    internal static List<string> Delivered(InProcessSiloHandle silo)
    {
        var listed = AgentOf(silo)?.Report().List(new() { Limit = 1000 }, "member").Subscriptions ?? [];
        return [.. listed.Where(static one => one.Member.Length > 0).Select(static one => one.Subscriber.ToStringUtf8())];
    }

    internal static IAsyncStream<Commit> StreamOf(Grain grain, string prefix) =>
        grain.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.OfPrefix(prefix));

    internal static string[] Keys(string prefix, int count) => [.. Enumerable.Range(0, count).Select(i => $"{prefix}{i:D5}")];

    internal async Task Start(short silos = 1, Action<DurableSubscriptionOptions>? configure = null)
    {
        var builder = new InProcessTestClusterBuilder(silos);
        builder.Options.ConfigureFileLogging = false;
        builder.Options.ServiceId = ServiceId;
        builder.ConfigureHost(host => host.Logging.ClearProviders().AddProvider(Warnings).AddFilter<RecordedLog>(null, LogLevel.Warning));
        builder.ConfigureClient(static client => client.AddGranaryStreams());
        builder.ConfigureSilo((_, silo) =>
        {
            silo.Services.AddSingleton<Func<string, Script>>(ScriptOf);
            if (Store is RemoteStore remote)
            {
                silo.UseGranary().Configure<GranaryClientOptions>(client => client.Endpoints.Add(remote.Address));
            }
            else
            {
                silo.Services.AddSingleton(Local.Replicas[Interlocked.Increment(ref _started) % Local.Replicas.Length]);
                silo.Services.AddSingleton<IStreamStore>(Local).AddGranarySerialization();
                ReplicaStreams.AddTo(silo.Services);
                if (!IsPlain)
                {
                    AddAgent(silo);
                }
            }

            silo.Configure<DurableSubscriptionOptions>(static options => options.CheckpointInterval = TimeSpan.FromMilliseconds(20));
            silo.Configure(configure ?? (static _ => { }));
            if (IsPlain)
            {
                RemoveImplicitSubscribers(silo);
            }
        });
        _cluster = builder.Build();
        await _cluster.DeployAsync();
        await Recorder.Until("the agents run", () => IsPlain || _cluster.Silos.All(static silo => AgentOf(silo) is not null));
    }

    /// <summary>Stops all silos, runs an action, and starts a new cluster on the same store.</summary>
    internal async Task Restart(Action whileStopped, Action<DurableSubscriptionOptions>? configure = null)
    {
        await Cluster.StopAllSilosAsync();
        await Cluster.DisposeAsync();
        whileStopped();
        await Start(configure: configure);
    }

    internal Script ScriptOf(string grain) => _scripts.GetOrAdd(grain, static _ => new Script());

    internal Task In(string grain, Func<Grain, Task> action)
    {
        ScriptOf(grain).OnRun = action;
        return Cluster.Client.GetGrain<IScriptedGrain>(grain).Run();
    }

    internal async Task<Recorder> Subscribe(string name, string prefix, long? from = null)
    {
        var recorder = ScriptOf(name).Recorder;
        await In(name, grain => StreamOf(grain, prefix).SubscribeAsync(recorder, from is { } start ? new RevisionToken(start) : null));
        return recorder;
    }

    internal Task Deactivate(string grain) => Cluster.DeactivateAsync(Cluster.Client.GetGrain<IScriptedGrain>(grain));

    /// <summary>Waits until all checkpoints are after a revision, and list a number of lagging subscribers.</summary>
    internal Task Checkpointed(long revision, int lagging, int explicitPartitions) => Recorder.Until($"checkpoints after {revision}", () =>
    {
        var all = Store.Read(ReservedKeys.Default.Checkpoints)
            .Select(static pair => JsonSerializer.Deserialize(pair.Value.Span, RegistryJson.Default.Checkpoint)!).ToList();
        return all.Count == explicitPartitions + (Store.Read(ReservedKeys.Default.ImplicitStarts).Count * PartitionId.Count)
            && all.TrueForAll(one => one.Next > revision)
            && all.Sum(static one => one.Lagging.Length) == lagging;
    });

    // An application's silo gets these from the server of its process. Here one silo has both sides, on a replica that the test writes.
    private static void AddAgent(ISiloBuilder silo) => silo.AddSubscribingGrains().Services
        .AddSingleton<IGrainPropertiesProvider, DeliveryProperties>()
        .AddSingleton<CheckpointStore>().AddSingleton<DeliveryServices>().AddSingleton<DeliveryAgent>()
        .AddHostedService(static provider => provider.GetRequiredService<DeliveryAgent>());
}
