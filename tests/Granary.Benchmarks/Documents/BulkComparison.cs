using System.Diagnostics;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Providers;
using Granary.Benchmarks.Reports;
using Granary.Orleans;
using Granary.Orleans.Queries;
using Granary.TestSupport;
using HdrHistogram;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Benchmarks.Documents;

/// <summary>Times an update of all states beside Marten's loops, its effect on other grains, an export and a clear.</summary>
internal sealed class BulkComparison(CompareOptions options, int manyStates, Report report)
{
    private const int FewStates = 10_000;
    private const int OtherGrains = 100;

    private static readonly TimeSpan LatencyTurn = TimeSpan.FromSeconds(4);
    private static readonly ClearOptions Unlimited = new() { MaxPerSecond = int.MaxValue };

    public async Task Run(CancellationToken cancellationToken)
    {
        await Compare(FewStates, options.Rounds, cancellationToken);
        await Compare(manyStates, rounds: 0, cancellationToken);
    }

    private static Task Fill(IServiceProvider silo, int count, CancellationToken cancellationToken)
    {
        var storage = silo.GetRequiredKeyedService<IGrainStorage>("Default");
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = 200, CancellationToken = cancellationToken };
        return Parallel.ForAsync(1, count + 1, parallel, async (id, _) =>
            await storage.WriteStateAsync("state", GrainOf(silo, id).GetGrainId(), new GrainState<Customer>(CustomerLoad.Create(id))));
    }

    private static ICustomerGrain GrainOf(IServiceProvider silo, int id) =>
        silo.GetRequiredService<IGrainFactory>().GetGrain<ICustomerGrain>(id, typeof(GranaryCustomerGrain).FullName);

    private static async Task<long> Update(StateQuery<Customer> query, ChangeOptions rate, CancellationToken cancellationToken) =>
        (await query.UpdateAsync($"{Guid.NewGuid()}", CustomerLoad.Repair, rate, cancellationToken)).Counts.Changed;

    private static async Task<double> Seconds(int count, Func<Task<long>> work)
    {
        var start = Stopwatch.GetTimestamp();
        ArgumentOutOfRangeException.ThrowIfNotEqual(await work(), count);
        return Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    // Their scores are outside the query of the update.
    private static async Task CallOthers(IServiceProvider silo, int count, LongHistogram latencies, CancellationToken cancellationToken)
    {
        var begin = Stopwatch.GetTimestamp();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(5));
        while (Stopwatch.GetElapsedTime(begin) < LatencyTurn && await timer.WaitForNextTickAsync(cancellationToken))
        {
            var (id, start) = (count + 1 + Random.Shared.Next(OtherGrains), Stopwatch.GetTimestamp());
            await GrainOf(silo, id).Change(CustomerLoad.EmailOf(id), CustomerLoad.Scores);
            latencies.RecordValue((long)Stopwatch.GetElapsedTime(start).TotalMicroseconds);
        }
    }

    // With rounds, a first one warms up.
    private async Task Compare(int count, int rounds, CancellationToken cancellationToken)
    {
        var url = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var granary = await ComparedSilo.Start("embedded Granary", silo =>
        {
            silo.Configuration["Granary:ListenClientUrls"] = url;
            GranaryCustomerGrain.Configure(silo);
        });
        await Fill(granary.Services, count, cancellationToken);
        var all = granary.Services.GetRequiredService<GrainStates>().List<Customer>(typeof(GranaryCustomerGrain));
        var seconds = await CompareUpdates(all, count, rounds, cancellationToken);
        Print("update", seconds);
        Print("export", await Seconds(count, () => Export(url, cancellationToken)));
        await CompareLatency(granary.Services, count, cancellationToken);
        Print("clear", await Seconds(count + OtherGrains, Clear));

        async Task<long> Clear() => (await all.ClearAsync(Unlimited, cancellationToken)).Counts.Changed;

        void Print(string work, double elapsed) => report.Output.WriteLine($"\n{work} of {count:N0} states: {elapsed:F1} s");
    }

    private async Task<double> CompareUpdates(StateQuery<Customer> all, int count, int rounds, CancellationToken cancellationToken)
    {
        await using var postgres = await PostgresServer.Start(cancellationToken);
        await using var marten = new MartenProcess(postgres.ConnectionString(), options, count);
        List<(double Single, double Paged, double Seconds)> results = [];
        while (results.Count <= rounds)
        {
            var single = await marten.Measure(CustomerLoad.SingleRepairs, cancellationToken);
            var paged = await marten.Measure(CustomerLoad.PagedRepairs, cancellationToken);
            results.Add((single, paged, await Seconds(count, () => Update(all, Unlimited, cancellationToken))));
        }

        results = [.. results.TakeLast(Math.Max(rounds, 1))];
        var seconds = Median.Of(results, static one => one.Seconds);
        var table = report.Table($"States updated a second, of {count:N0}", "Marten", "embedded Granary");
        table.Row(CustomerLoad.SingleRepairs, "F0", Better.More, Median.Of(results, static one => one.Single), count / seconds, target: 3);
        table.Row(CustomerLoad.PagedRepairs, "F0", Better.More, Median.Of(results, static one => one.Paged), count / seconds, target: 3);
        return seconds;
    }

    private async Task CompareLatency(IServiceProvider silo, int count, CancellationToken cancellationToken)
    {
        var query = silo.GetRequiredService<GrainStates>().FindInRange<Customer>("score", before: CustomerLoad.Scores);
        LongHistogram idle = new(long.MaxValue, 3), busy = new(long.MaxValue, 3);
        await Task.WhenAll(Enumerable.Range(count + 1, OtherGrains).Select(id => GrainOf(silo, id).Change($"{id}", CustomerLoad.Scores)));
        await CallOthers(silo, count, new LongHistogram(long.MaxValue, 3), cancellationToken);
        for (var round = 0; round < options.Rounds; round++)
        {
            await CallOthers(silo, count, idle, cancellationToken);
            using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            Task updating = Update(query, new ChangeOptions(), ending.Token);
            await CallOthers(silo, count, busy, cancellationToken);
            await ending.CancelAsync();
            await updating.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        var table = report.Table($"Writes of other grains in ms, with {count:N0} states", "alone", "beside an update");
        table.Row("p50", "F2", Better.Less, Percentiles.Of(idle).P50, Percentiles.Of(busy).P50);
        table.Row("p99", "F2", Better.Less, Percentiles.Of(idle).P99, Percentiles.Of(busy).P99, target: 2);
    }

    private static async Task<long> Export(string url, CancellationToken cancellationToken)
    {
        var file = Path.Combine(Path.GetTempPath(), $"granary-export-{Guid.NewGuid():N}.jsonl");
        using var export = Tool.StartGranary("export", "--type=granarycustomer", $"--output={file}", $"--endpoints={url}");
        await export.WaitForExitAsync(cancellationToken);
        var lines = File.ReadLines(file).LongCount();
        File.Delete(file);
        return lines;
    }
}
