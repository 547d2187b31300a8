using System.Diagnostics;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>Measures a quiet store alone and beside a flooding one: two etcd clusters, two named stores, and those with a cap.</summary>
/// <remarks>Each tenant calls its store's leader. Each run has a new cluster, without earlier floods' RocksDB work.</remarks>
internal sealed class NoisyNeighbor(StoresOptions options, Report report, CancellationToken stop)
{
    private static readonly StoreSettings Cap = new() { MaxRequestsPerSecond = 500, MaxBytesPerSecond = 5_000_000 };

    // It outlasts the burst that a limit allows.
    private static readonly TimeSpan Warmup = TimeSpan.FromSeconds(2);

    // A new cluster has slower writes at first, which would inflate the figure that all others are compared with.
    private static readonly TimeSpan SettlingTime = TimeSpan.FromSeconds(15);

    // A virtual disk can stall all flushes for up to a minute after a cluster has been deleted.
    private static readonly TimeSpan DiskRecoveryTime = TimeSpan.FromSeconds(60);

    // The floods that leave the most background work come last.
    private static readonly Flood?[] Cases = [null, Flood.Lists, Flood.Watchers, Flood.Puts, Flood.LargeValues];

    public async Task Run()
    {
        var etcd = await Measure(Product.Etcd, cap: null);
        await LetDiskRecover();
        var uncapped = await Measure(Product.Granary, cap: null);
        await LetDiskRecover();
        var capped = await Measure(Product.Granary, Cap);
        Print(report.Table("A quiet store beside a flooding one"), etcd, uncapped);
        var table = report.Table("The same, with the neighbor capped at 500 requests and 5 MB a second", "uncapped", "capped");
        Print(table, uncapped, capped);
        var alone = capped[0];
        foreach (var flooded in capped.Skip(1))
        {
            var work = $"a quiet store {NameOf(flooded.Flood)}, capped";
            table.Targets.Add(new Target(work, "p99 of writes over alone", Better.Less, 2, flooded.Writes / alone.Writes));
            table.Targets.Add(new Target(work, "p99 of events over alone", Better.Less, 2, flooded.Events / alone.Events));
        }
    }

    private static string NameOf(Flood? flood) => flood switch
    {
        null => "alone",
        Flood.LargeValues => "beside large values",
        _ => $"beside {flood.Value.ToString().ToLowerInvariant()}",
    };

    private static void Print(ComparisonTable table, List<Result> others, List<Result> ours)
    {
        foreach (var (other, our) in others.Zip(ours))
        {
            var name = NameOf(our.Flood);
            table.Row($"{name}: p99 of writes, ms", "F2", Better.Less, other.Writes, our.Writes);
            table.Row($"{name}: p99 of events, ms", "F2", Better.Less, other.Events, our.Events);
            table.Row($"{name}: longest flush of an unrelated file, ms", "F1", Better.Neither, other.LongestFlush, our.LongestFlush);
            if (our.Flood is not null)
            {
                table.Row($"{name}: the neighbor's requests per second", "N0", Better.More, other.Requests, our.Requests);
                table.Row($"{name}: the neighbor's MB per second", "F1", Better.More, other.Megabytes, our.Megabytes);
            }
        }
    }

    private async Task LetDiskRecover()
    {
        await Console.Error.WriteLineAsync($"Waiting {DiskRecoveryTime.TotalSeconds} s for the disk to recover");
        var longest = await DiskProbe.LongestFlush(DiskRecoveryTime, stop);
        await Console.Error.WriteLineAsync($"Its longest flush without any server: {longest:F1} ms");
    }

    private async Task<List<Result>> Measure(Product product, StoreSettings? cap)
    {
        // The large values must not reach the quota, which would end their flood.
        string[] flags = [.. options.Flags, "--quota-backend-bytes=8000000000"];
        await using var fleet = StoreFleet.Of(product, options with { Stores = 2, Flags = flags }, stop);
        await fleet.Start();
        await fleet.CreateStores();
        var leaders = await fleet.Leaders();
        var (quiet, noisy) = (leaders[0], leaders[1]);
        await Fill.Run(noisy, FloodingClients.Listed, stop);
        if (cap is not null)
        {
            await ((GranaryFleet)fleet).Set(store: 1, cap);
        }

        await QuietTenant.Measure(quiet, SettlingTime, stop);
        List<Result> results = [];
        foreach (var flood in Cases)
        {
            await using var clients = flood is null ? null : new FloodingClients(noisy, flood.Value);
            await QuietTenant.Measure(quiet, Warmup, stop);
            var before = clients?.Totals ?? default;
            var start = Stopwatch.GetTimestamp();
            var probing = DiskProbe.LongestFlush(options.Duration, stop);
            var (writes, events) = await QuietTenant.Measure(quiet, options.Duration, stop);
            var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds;
            var after = clients?.Totals ?? default;
            var megabytes = (after.Bytes - before.Bytes) / 1e6;
            var requests = after.Requests - before.Requests;
            results.Add(new Result(flood, writes, events, await probing, requests / seconds, megabytes / seconds));
            await Console.Error.WriteLineAsync($"{product}{(cap is null ? "" : ", capped")}, {NameOf(flood)}: p99 of {writes:F2} ms");
        }

        return results;
    }

    private sealed record Result(Flood? Flood, double Writes, double Events, double LongestFlush, double Requests, double Megabytes);
}
