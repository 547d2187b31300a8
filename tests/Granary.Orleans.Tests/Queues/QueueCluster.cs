using System.Collections.Concurrent;
using System.Net;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Configuration;
using Orleans.Hosting;
using Orleans.Streams;

namespace Granary.Orleans.Tests.Queues;

/// <summary>Silos with queue streams of numbers, and what their subscribers have received.</summary>
internal sealed class QueueCluster(string address) : IAsyncDisposable
{
    public const string Implicit = "queued-numbers";

    private readonly string _id = Guid.NewGuid().ToString("N");
    private readonly List<IHost> _hosts = [];
    private readonly ConcurrentDictionary<string, ConcurrentQueue<int>> _received = new();

    public RecordedLog Log { get; } = new();

    public GranaryClient Store { get; } = new(address);

    public string Prefix => $"orleans/{_id}/queues/{GranaryQueueStreams.ProviderName}/";

    public Action<GranaryQueueOptions> Options { get; set; } = static queues => queues.QueueCount = 1;

    /// <summary>Runs before a subscriber takes an item.</summary>
    public Func<string, int, Task> OnItem { get; set; } = static (_, _) => Task.CompletedTask;

    public Func<Task> AfterSubscribe { get; set; } = static () => Task.CompletedTask;

    /// <summary>Those of the oldest running host.</summary>
    public IServiceProvider Services => _hosts[0].Services;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public IAsyncStream<T> Stream<T>(string key, string space = Implicit, IHost? host = null) => (host?.Services ?? Services)
        .GetRequiredService<IClusterClient>().GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<T>(space, key);

    public IQueueReaderGrain Reader(string key) => Services.GetRequiredService<IGrainFactory>().GetGrain<IQueueReaderGrain>(key);

    public ConcurrentQueue<int> ReceivedBy(string reader) => _received.GetOrAdd(reader, static _ => new());

    public async Task Receive(string reader, int item)
    {
        await OnItem(reader, item);
        ReceivedBy(reader).Enqueue(item);
    }

    public Task AwaitItem(string reader, int item) =>
        Eventually.Holds($"{reader} receives {item}", () => Task.FromResult(ReceivedBy(reader).Contains(item)), Generous, Cancellation);

    public async Task<long> CountEntries() =>
        (await Store.RangeAsync(KeyRange.Between($"{Prefix}0", $"{Prefix}:"), new RangeOptions { CountOnly = true })).Count;

    public Task AwaitEntries(int count) =>
        Eventually.Holds($"{count} entries remain", async () => await CountEntries() == count, Generous, Cancellation);

    public Task<IHost> AddSilo(Action<ISiloBuilder>? configure = null) => Start(builder => builder.UseOrleans(silo =>
    {
        silo.UseGranaryClustering().AddGranaryGrainStorage("PubSubStore").AddGranaryQueueStreams(GranaryQueueStreams.ProviderName, Options);
        silo.ConfigureEndpoints(IPAddress.Loopback, LoopbackPorts.Take(), LoopbackPorts.Take());
        configure?.Invoke(silo);
    }));

    public Task<IHost> AddClient() => Start(builder => builder.UseOrleansClient(
        client => client.UseGranaryClustering().AddGranaryQueueStreams(GranaryQueueStreams.ProviderName, Options)));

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

    private async Task<IHost> Start(Action<HostApplicationBuilder> configure)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Logging.AddProvider(Log).SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddSingleton(this).AddGranaryClient(client => client.Endpoints.Add(address));
        configure(builder);
        builder.Services.Configure<ClusterOptions>(cluster => cluster.ClusterId = cluster.ServiceId = _id);
        var host = builder.Build();
        await host.StartAsync(Cancellation);
        _hosts.Add(host);
        return host;
    }
}
