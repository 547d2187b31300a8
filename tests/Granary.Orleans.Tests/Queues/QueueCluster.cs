using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Net;
using System.Reflection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>Silos with queue streams of numbers, and what their subscribers have received.</summary>
internal sealed class QueueCluster(string address) : IAsyncDisposable
{
    public const string Implicit = "queued-numbers";

    private readonly string _id = Guid.NewGuid().ToString("N");
    private readonly List<IHost> _hosts = [];
    private readonly ConcurrentDictionary<string, ConcurrentQueue<int>> _received = new();
    private int _attempts;

    public string Id => _id;

    public RecordedLog Log { get; } = new();

    public GranaryClient Store { get; } = new(address);

    public string Prefix => $"orleans/{_id}/queues/{GranaryQueueStreams.ProviderName}/";

    public string IndexPrefix => $"orleans/{_id}/indexes/";

    public string PubSubPrefix => $"orleans/{_id}/storage/PubSubStore/";

    public DeadLetters Letters => Services.GetRequiredService<DeadLetters>();

    /// <summary>How often any handler has been called.</summary>
    public int Attempts => Volatile.Read(ref _attempts);

    public IReadOnlyList<IHost> Hosts => _hosts;

    public Action<GranaryQueueOptions> Options { get; set; } = static queues => queues.QueueCount = 1;

    /// <summary>Runs before a subscriber takes an item.</summary>
    public Func<string, int, Task> OnItem { get; set; } = static (_, _) => Task.CompletedTask;

    public Func<Task> AfterSubscribe { get; set; } = static () => Task.CompletedTask;

    /// <summary>Those of the oldest running host.</summary>
    public IServiceProvider Services => _hosts[0].Services;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Starts one silo on the shared Granary.</summary>
    public static async Task<QueueCluster> Start(
        BothServers servers, Action<GranaryQueueOptions>? queues = null, Action<ISiloBuilder>? silo = null)
    {
        var cluster = new QueueCluster(servers.Of(Product.Granary).Address);
        cluster.Options += queues;
        await cluster.AddSilo(silo);
        return cluster;
    }

    /// <summary>What a call to an observer throws after its client has left. Its constructors are internal.</summary>
    public static Exception ObserverIsGone() => (Exception)Activator.CreateInstance(
        typeof(ClientNotAvailableException), BindingFlags.Instance | BindingFlags.NonPublic, null, ["The client has left."], null)!;

    public IAsyncStream<T> Stream<T>(string key, string space = Implicit, IHost? host = null) => (host?.Services ?? Services)
        .GetRequiredService<IClusterClient>().GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<T>(space, key);

    public T Grain<T>(string key)
        where T : IGrainWithStringKey => Services.GetRequiredService<IGrainFactory>().GetGrain<T>(key);

    public IQueueReaderGrain Reader(string key) => Grain<IQueueReaderGrain>(key);

    /// <summary>Keeps a subscriber in its handler until the result is disposed.</summary>
    public IDisposable Block(string reader)
    {
        var block = new Blockage();
        var others = OnItem;
        OnItem = (name, item) => name == reader ? block.Task : others(name, item);
        return block;
    }

    public ConcurrentQueue<int> ReceivedBy(string reader) => _received.GetOrAdd(reader, static _ => new());

    public async Task Receive(string reader, int item)
    {
        Interlocked.Increment(ref _attempts);
        await OnItem(reader, item);
        ReceivedBy(reader).Enqueue(item);
    }

    public Task Await(string what, Func<bool> holds) =>
        Eventually.Holds($"{what} in {_id}", () => Task.FromResult(holds()), Generous, Cancellation);

    public Task AwaitItem(string reader, int item) => Await($"{reader} receives {item}", () => ReceivedBy(reader).Contains(item));

    public async Task<List<DeadLetter>> ListLetters() => await Letters.ListAsync(Cancellation).ToListAsync(Cancellation);

    public async Task<long> CountKeys(string prefix) =>
        (await Store.RangeAsync(KeyRange.Prefix(prefix), new RangeOptions { CountOnly = true })).Count;

    public Task AwaitKeys(string prefix, int count) =>
        Eventually.Holds($"{prefix} has {count} keys", async () => await CountKeys(prefix) == count, Generous, Cancellation);

    /// <summary>The sum of a gauge's values in the oldest running host.</summary>
    public double Gauge(string name)
    {
        var meters = Services.GetRequiredService<IMeterFactory>();
        var sum = 0.0;
        using var listener = new MeterListener();
        listener.InstrumentPublished = (instrument, _) =>
        {
            if (instrument.Meter.Scope == meters && instrument.Name == name)
            {
                listener.EnableMeasurementEvents(instrument);
            }
        };
        listener.SetMeasurementEventCallback<long>((_, value, _, _) => sum += value);
        listener.SetMeasurementEventCallback<double>((_, value, _, _) => sum += value);
        listener.Start();
        listener.RecordObservableInstruments();
        return sum;
    }

    public async Task<List<KeyValue>> ListEntries() => [.. (await ListQueues()).Where(static stored => !IsCheckpoint(stored))];

    public async Task<int> CountEntries() => (await ListEntries()).Count;

    public Task AwaitCheckpoints(int count) =>
        Eventually.Holds($"{count} checkpoints", async () => (await ListQueues()).Count(IsCheckpoint) == count, Generous, Cancellation);

    public Task AwaitEntries(int count) =>
        Eventually.Holds($"{count} entries remain", async () => await CountEntries() == count, Generous, Cancellation);

    public Task<IHost> AddSilo(Action<ISiloBuilder>? configure = null) => Start(builder => builder.UseOrleans(silo =>
    {
        silo.UseGranaryClustering().AddGranaryGrainStorage("PubSubStore").AddGranaryQueueStreams(GranaryQueueStreams.ProviderName, Options);
        silo.AddGranaryGrainStorageAsDefault();
        silo.ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), LoopbackPorts.Take());
        configure?.Invoke(silo);
    }));

    /// <summary>The client does not unsubscribe when it stops, like one that is killed.</summary>
    public Task<IHost> AddClient() => Start(builder => builder.UseOrleansClient(client => client
        .UseGranaryClustering()
        .AddGranaryQueueStreams(GranaryQueueStreams.ProviderName, Options)
        .AddOutgoingGrainCallFilter(static call => call.MethodName == "UnregisterConsumer" ? throw new IOException() : call.Invoke())));

    /// <summary>Makes the oldest silo's agents read their queues from the start, while its grains stay active.</summary>
    public async Task RestartAgents(params Func<Task>[] meanwhile)
    {
        var provider = Services.GetRequiredKeyedService<IControllable>(GranaryQueueStreams.ProviderName);
        await provider.ExecuteCommand((int)PersistentStreamProviderCommand.StopAgents, arg: null);
        foreach (var step in meanwhile)
        {
            await step();
        }

        await provider.ExecuteCommand((int)PersistentStreamProviderCommand.StartAgents, arg: null);
    }

    /// <summary>Stops a host without time for a graceful shutdown.</summary>
    public async Task StopAbruptly(IHost host)
    {
        _hosts.Remove(host);
        await host.StopAsync(new CancellationToken(canceled: true)).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        host.Dispose();
    }

    public async Task Stop(IHost host)
    {
        _hosts.Remove(host);
        await host.StopAsync(CancellationToken.None);
        host.Dispose();
    }

    public async ValueTask DisposeAsync()
    {
        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', Log.Messages.TakeLast(50)));
        while (_hosts is [.., var last])
        {
            await Stop(last);
        }

        await Store.DisposeAsync();
    }

    private static bool IsCheckpoint(KeyValue stored) => stored.Key.ToString().Contains(".checkpoints/", StringComparison.Ordinal);

    private async Task<IReadOnlyList<KeyValue>> ListQueues() =>
        (await Store.RangeAsync(KeyRange.Between($"{Prefix}0", $"{Prefix}:"))).KeyValues;

    private async Task<IHost> Start(Action<HostApplicationBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Logging.AddProvider(Log).SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddSingleton(this).AddGranaryClient(client => client.Endpoints.Add(address));
        configure(builder);
        builder.Services.Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = _id);
        var host = builder.Build();
        await host.StartAsync(Cancellation);
        lock (_hosts)
        {
            _hosts.Add(host);
        }

        return host;
    }

    private sealed class Blockage() : TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), IDisposable
    {
        public void Dispose() => TrySetResult();
    }
}
