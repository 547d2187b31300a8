using System.Diagnostics;
using Granary.Benchmarks.Load;
using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>Many stores with three replicas each. A machine is one Granary member, or one member of every etcd cluster.</summary>
internal abstract class StoreFleet(StoresOptions options, CancellationToken stop) : IAsyncDisposable
{
    public const int Machines = 3;

    protected static readonly TimeSpan Deadline = TimeSpan.FromMinutes(5);

    private readonly List<double> _creationSeconds = [];

    /// <summary>For each store, the time from the start of its creation until all replicas served.</summary>
    public IReadOnlyList<double> CreationSeconds => _creationSeconds;

    public IEnumerable<int> Stores => Enumerable.Range(0, _creationSeconds.Count);

    public abstract IEnumerable<Server> Servers { get; }

    public double PssMegabytes => Servers.Sum(static server => ProcessSample.PssMegabytes(server.ProcessId));

    protected StoresOptions Options => options;

    protected CancellationToken Stop => stop;

    private double CpuSeconds => Servers.Sum(static server => ProcessSample.Of(server.ProcessId).Cpu.TotalSeconds);

    public static StoreFleet Of(Product product, StoresOptions options, CancellationToken stop) =>
        product == Product.Etcd ? new EtcdFleet(options, stop) : new GranaryFleet(options, stop);

    /// <summary>Starts the processes that exist without any store.</summary>
    public virtual Task Start() => Task.CompletedTask;

    public abstract IEnumerable<Server> ServersOn(int machine);

    public abstract Uri EndpointOf(int store, int machine);

    /// <summary>Waits until every replica is open, and every store has a leader.</summary>
    public abstract Task AwaitReady();

    /// <summary>Waits until the leaders have settled, and returns each store's endpoint at its leader.</summary>
    public abstract Task<Uri[]> Leaders();

    public abstract ValueTask DisposeAsync();

    public async Task CreateStores()
    {
        for (var store = 0; store < options.Stores; store++)
        {
            var start = Stopwatch.GetTimestamp();
            await Create(store);
            _creationSeconds.Add(Stopwatch.GetElapsedTime(start).TotalSeconds);
        }
    }

    /// <summary>Writes distinct random values of 1 KiB, so that compression gains nothing.</summary>
    public async Task FillStores()
    {
        var count = options.Megabytes * 1024;
        var keys = new KeySpace(count, keyBytes: 16, valueBytes: 1024, seed: 1, values: count);
        foreach (var leader in await Leaders())
        {
            await Fill.Run(leader, keys, stop);
        }
    }

    /// <summary>The allocated disk space of each process.</summary>
    public Task<double[]> DiskMegabytes() => Task.WhenAll(Servers.Select(server => ServerDisk.AllocatedMegabytes(server, stop)));

    /// <summary>The cores that all processes use from now until a task completes.</summary>
    public async Task<double> CoresDuring(Task work)
    {
        var before = CpuSeconds;
        var start = Stopwatch.GetTimestamp();
        await work;
        return (CpuSeconds - before) / Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    public async Task<double> IdleCores()
    {
        // Earlier writes leave background work.
        await Task.Delay(options.Duration, stop);
        return await CoresDuring(Task.Delay(options.Duration, stop));
    }

    /// <summary>Runs one client with its own connection and prefix for each endpoint, and returns their totals.</summary>
    public async Task<(double PerSecond, long Errors)> Puts(IEnumerable<Uri> endpoints)
    {
        var loads = endpoints.Select((endpoint, client) => new LoadOptions
        {
            Endpoints = [endpoint],
            Clients = 1,
            Connections = 1,
            Keys = new KeySpace(10_000, keyBytes: 16, valueBytes: 256, seed: client, prefix: $"tenant-{client:D3}/"),
            Duration = options.Duration,
        });
        var results = await Task.WhenAll(loads.Select(load => LoadRun.Run(load, stop)));
        return (results.Sum(static result => result.RequestsPerSecond), results.Sum(static result => result.Errors));
    }

    protected abstract Task Create(int store);
}
