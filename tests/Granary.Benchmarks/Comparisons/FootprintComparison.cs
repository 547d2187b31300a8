using System.Diagnostics;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Compares the memory of small stores, and the CPU time of idle members.</summary>
/// <param name="timeScale">The factor for all durations.</param>
/// <param name="report">Receives the results.</param>
internal sealed class FootprintComparison(double timeScale, Report report)
{
    private const int Members = 3;
    private const int FewKeys = 10_000;

    private readonly TimeSpan _settling = TimeSpan.FromSeconds(5 * timeScale);
    private readonly TimeSpan _load = TimeSpan.FromSeconds(8 * timeScale);
    private readonly TimeSpan _rest = TimeSpan.FromSeconds(45 * timeScale);
    private readonly TimeSpan _idle = TimeSpan.FromSeconds(15 * timeScale);

    public async Task RunSingle(CancellationToken cancellationToken)
    {
        await using var etcd = await Server.Start(Product.Etcd, cancellationToken);
        await using var granary = await Server.Start(Product.Granary, cancellationToken);
        await Task.Delay(_settling, cancellationToken);
        var table = report.Table("Memory of one server");
        Rows(table, "empty", Memory.Of(etcd), Memory.Of(granary), anonymousTarget: 35);

        // etcd's rest overlaps with Granary's load.
        var keys = Comparison.KeySpace(FewKeys);
        var loadedEtcd = await Put([etcd], keys, cancellationToken);
        var restedEtcd = Rest(etcd, cancellationToken);
        var loadedGranary = await Put([granary], keys, cancellationToken);
        var rested = await Task.WhenAll(restedEtcd, Rest(granary, cancellationToken));
        Rows(table, $"after {_load.TotalSeconds:F0} s of puts to {FewKeys:N0} keys", loadedEtcd, loadedGranary, anonymousTarget: 80);
        Rows(table, $"{_rest.TotalSeconds:F0} s later", rested[0], rested[1], anonymousTarget: 50);
    }

    public async Task RunCluster(CancellationToken cancellationToken)
    {
        var etcd = await MeasureCluster(Product.Etcd, cancellationToken);
        var granary = await MeasureCluster(Product.Granary, cancellationToken);
        var table = report.Table($"Footprint of {Members} members");
        Row(table, "CPU of all while idle, % of a core", etcd.IdleCpuPercent, granary.IdleCpuPercent, target: 3);
        Row(table, $"highest RSS of one under puts to {Comparison.Keys:N0} keys, MB", etcd.Loaded.Peak, granary.Loaded.Peak, target: 220);
        Rows(table, "that member after the puts", etcd.Loaded, granary.Loaded, anonymousTarget: null);
    }

    private static void Rows(ComparisonTable table, string state, Memory etcd, Memory granary, double? anonymousTarget)
    {
        Row(table, $"{state}: anonymous, MB", etcd.Anonymous, granary.Anonymous, anonymousTarget);
        Row(table, "— file-backed, MB", etcd.FileBacked, granary.FileBacked, target: null);
    }

    private static void Row(ComparisonTable table, string name, double etcd, double granary, double? target)
    {
        if (target is { } bound)
        {
            table.Targets.Add(new Target(table.Title, name, Better.Less, bound, granary, Unit: ""));
        }

        table.Row(name, "F1", Better.Less, etcd, granary);
    }

    private async Task<(double IdleCpuPercent, Memory Loaded)> MeasureCluster(Product product, CancellationToken cancellationToken)
    {
        await using var group = await RaftGroup.Start(product, Members, cancellationToken);
        var leader = await group.AwaitLeader(TimeSpan.FromMinutes(1), cancellationToken);
        await Task.Delay(_settling, cancellationToken);
        var before = CpuSeconds();
        var start = Stopwatch.GetTimestamp();
        await Task.Delay(_idle, cancellationToken);
        var idleCpuPercent = 100 * (CpuSeconds() - before) / Stopwatch.GetElapsedTime(start).TotalSeconds;

        var keys = Comparison.KeySpace(Comparison.Keys);
        await Fill.Run(new Uri(leader.Address), keys, cancellationToken);
        return (idleCpuPercent, await Put(group.Servers, keys, cancellationToken));

        double CpuSeconds() => group.Servers.Sum(static server => ProcessSample.Of(server.ProcessId).Cpu.TotalSeconds);
    }

    // Returns the memory of the server with the highest peak.
    private async Task<Memory> Put(IReadOnlyList<Server> servers, KeySpace keys, CancellationToken cancellationToken)
    {
        Uri[] endpoints = [.. servers.Select(static server => new Uri(server.Address))];
        var load = new LoadOptions { Endpoints = endpoints, Connections = 12, Keys = keys, Warmup = TimeSpan.Zero, Duration = _load };
        Console.Error.WriteLine($"{servers[0].Product}: {await LoadRun.Run(load, cancellationToken)}");
        return servers.Select(Memory.Of).MaxBy(static memory => memory.Peak);
    }

    private async Task<Memory> Rest(Server server, CancellationToken cancellationToken)
    {
        await Task.Delay(_rest, cancellationToken);
        return Memory.Of(server);
    }

    private readonly record struct Memory(double Anonymous, double FileBacked, double Peak)
    {
        public static Memory Of(Server server) => new(
            ProcessSample.AnonymousMegabytes(server.ProcessId),
            ProcessSample.FileBackedMegabytes(server.ProcessId),
            ProcessSample.PeakRssMegabytes(server.ProcessId));
    }
}
