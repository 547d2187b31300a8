using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Compares pages of a large store after overwrites, and how much cold pages delay another client's puts.</summary>
/// <param name="keyCount">The number of keys, with 4 KB each that do not compress.</param>
/// <param name="options">The duration of each load.</param>
/// <param name="report">Receives the results.</param>
internal sealed class LargePages(int keyCount, CompareOptions options, Report report)
{
    private const int ValueBytes = 4096;
    private const int ColdClients = 20;
    private const int OverwrittenOneOutOf = 10;
    private const double PutTargetMilliseconds = 30;

    private readonly KeySpace _keys = new(keyCount, KubernetesObjects.KeyBytes, ValueBytes, seed: 1);

    public async Task Run(CancellationToken cancellationToken)
    {
        var rounds = await Rounds<Results>.Run(1, "pages", product => Measure(product, cancellationToken));
        var table = report.Table($"Pages of 500 among {keyCount:N0} keys of 4 KB, a tenth of them overwritten");
        Rows("pages/s, 1 client", static results => results.OneClient);
        Rows("pages/s, 10 clients", static results => results.TenClients);
        Rows($"pages/s, {ColdClients} clients, cold page cache", static results => results.ColdPages);
        Rows("puts/s of 1 client meanwhile", static results => results.Puts);
        rounds.Row(table, "read from disk meanwhile, MB", "F0", Better.Neither, static results => results.DiskMegabytes);
        rounds.Row(table, "errors", "F0", Better.Neither, static results => results.Errors);
        var p99 = rounds.Ours[0].Puts.P99Milliseconds;
        table.Targets.Add(new Target(table.Title, "p99 of puts during cold pages", Better.Less, PutTargetMilliseconds, p99, " ms"));

        void Rows(string name, Func<Results, LoadResult> load)
        {
            rounds.Row(table, name, "F1", Better.More, results => load(results).RequestsPerSecond);
            rounds.Row(table, "— p99, ms", "F1", Better.Less, results => load(results).P99Milliseconds);
        }
    }

    private async Task<Results> Measure(Product product, CancellationToken cancellationToken)
    {
        await using var server = await Server.Start(product, cancellationToken, $"--quota-backend-bytes={100L << 30}");
        var endpoint = new Uri(server.Address);
        await Fill.Run(endpoint, _keys, cancellationToken);
        await Fill.Overwrite(endpoint, _keys, keyCount / OverwrittenOneOutOf, cancellationToken);
        var load = new LoadOptions
        {
            Endpoints = [endpoint],
            Keys = _keys,
            Workload = Workload.Page,
            Clients = 1,
            Connections = 1,
            Warmup = TimeSpan.FromSeconds(1),
            Duration = options.Duration,
        };
        var oneClient = await LoadRun.Run(load, cancellationToken);
        var tenClients = await LoadRun.Run(load with { Clients = 10, Turn = 1 }, cancellationToken);

        if (product == Product.Granary)
        {
            // Unlike etcd, it has caches of its own.
            await server.Stop(cancellationToken);
            await server.StartAgain(cancellationToken);
        }

        PageCache.Evict(server);
        var readBefore = ProcessSample.DiskReadMegabytes(server.ProcessId);
        var cold = load with { Endpoints = [new Uri(server.Address)], Duration = 2 * options.Duration, Turn = 2 };
        var loads = await Task.WhenAll(
            LoadRun.Run(cold with { Clients = ColdClients, Connections = 2 }, cancellationToken),
            LoadRun.Run(cold with { Workload = Workload.Put }, cancellationToken));
        return new Results(oneClient, tenClients, loads[0], loads[1], ProcessSample.DiskReadMegabytes(server.ProcessId) - readBefore);
    }

    private sealed record Results(LoadResult OneClient, LoadResult TenClients, LoadResult ColdPages, LoadResult Puts, double DiskMegabytes)
    {
        public long Errors => OneClient.Errors + TenClients.Errors + ColdPages.Errors + Puts.Errors;
    }
}
