using System.Collections.Concurrent;
using System.Text.Json;
using Granary.Grains.Hosting;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Granary.Streams.Tests.Processes;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Streams;
using Orleans.TestingHost;

namespace Granary.Streams.Tests.Support;

/// <summary>A test on TestingHost silos. Up to three of them have a replica each.</summary>
public abstract class SiloTest : IAsyncDisposable
{
    private readonly ConcurrentDictionary<string, Script> _scripts = new();
    private InProcessTestCluster? _cluster;
    private int _started = -1;

    internal TestStore Store { get; } = new(replicas: 3);

    internal RecordedLog Warnings { get; } = new();

    internal InProcessTestCluster Cluster => _cluster!;

    /// <summary>Whether the silos that start from now on are like plain servers, without durable subscriptions.</summary>
    internal bool IsPlain { get; set; }

    internal IEnumerable<int> CursorCounts =>
        Cluster.GetActiveSilos().Select(static silo => silo.ServiceProvider.GetRequiredService<CommitFanOut>().CursorCount);

    public async ValueTask DisposeAsync()
    {
        await (_cluster?.DisposeAsync() ?? default);
        Store.Dispose();
        GC.SuppressFinalize(this);
    }

    internal static void RemoveImplicitSubscribers(ISiloBuilder silo) => silo.Services.PostConfigure<GrainTypeOptions>(
        static grains => grains.Classes.ExceptWith([typeof(ScriptedGrain), typeof(JournalGrain), typeof(GuidGrain), typeof(NumberGrain)]));

    internal static IAsyncStream<Commit> StreamOf(Grain grain, string prefix) =>
        grain.GetStreamProvider(CommitStream.ProviderName).GetStream<Commit>(CommitStream.OfPrefix(prefix));

    internal static string[] Keys(string prefix, int count) => [.. Enumerable.Range(0, count).Select(i => $"{prefix}{i:D5}")];

    internal async Task Start(short silos = 1, Action<DurableSubscriptionOptions>? configure = null)
    {
        var builder = new InProcessTestClusterBuilder(silos);
        builder.Options.ConfigureFileLogging = false;
        builder.ConfigureHost(host => host.Logging.ClearProviders().AddProvider(Warnings).AddFilter<RecordedLog>(null, LogLevel.Warning));
        builder.ConfigureClient(static client => client.AddGranaryStreams());
        builder.ConfigureSilo((_, silo) =>
        {
            silo.Services.AddSingleton(Store.Replicas[Interlocked.Increment(ref _started) % Store.Replicas.Length]);
            silo.Services.AddSingleton<IStreamStore>(Store).AddSingleton<Func<string, Script>>(ScriptOf).AddGranarySerialization();
            silo.AddGranaryStreams();
            if (IsPlain)
            {
                RemoveImplicitSubscribers(silo);
            }
            else
            {
                silo.AddGranaryDurableSubscriptions(static options => options.CheckpointInterval = TimeSpan.FromMilliseconds(20));
                silo.Configure(configure ?? (static _ => { }));
            }
        });
        _cluster = builder.Build();
        await _cluster.DeployAsync();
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
        var all = Store.Read(ReservedKeys.Checkpoints)
            .Select(static pair => JsonSerializer.Deserialize(pair.Value.Span, RegistryJson.Default.Checkpoint)!).ToList();
        return all.Count == explicitPartitions + (Store.Read(ReservedKeys.ImplicitStarts).Count * PartitionId.Count)
            && all.TrueForAll(one => one.Next > revision)
            && all.Sum(static one => one.Lagging.Length) == lagging;
    });
}
