using System.Diagnostics;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.Orleans;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Streams;

namespace Granary.Benchmarks.Providers;

/// <summary>Measures handlers beside subscribers that save each item, due times beside many pending ones, and many streams.</summary>
/// <param name="options">The rounds and their duration.</param>
/// <param name="pending">The number of scheduled items that wait meanwhile. A tenth as many streams get one item each.</param>
/// <param name="report">Takes the results.</param>
internal sealed class MessageComparison(CompareOptions options, int pending, Report report)
{
    private const int Producers = 100;
    private const int DueItemsPerSecond = 500;
    private const int DueSeconds = 10;

    private static readonly ParallelOptions Concurrency = new() { MaxDegreeOfParallelism = 200 };

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var silo = await ComparedSilo.Start("embedded Granary", static silo => silo.UseGranary());
        var orleans = silo.Services.GetRequiredService<IClusterClient>();
        var scheduler = silo.Services.GetRequiredService<GranaryScheduler>();
        var streams = orleans.GetStreamProvider(GranaryQueueStreams.ProviderName);
        await CompareRates(orleans, cancellationToken);

        await MeasureLateness(scheduler, streams, cancellationToken);
        var alone = await MeasureLateness(scheduler, streams, cancellationToken);
        var aloneMegabytes = HeapMegabytes();
        var clock = Stopwatch.StartNew();
        var start = DateTimeOffset.UtcNow.AddHours(1);
        await Parallel.ForAsync(0, pending, Concurrency, async (i, token) =>
            await scheduler.ScheduleAsync(TimesOf(streams, i), start, start.AddMilliseconds(i), $"{i}", token));
        Console.Error.WriteLine($"scheduled {pending / clock.Elapsed.TotalSeconds:F0} items/s");
        var beside = await MeasureLateness(scheduler, streams, cancellationToken);
        var due = report.Table($"{DueItemsPerSecond} items a second with a due time", "alone", $"beside {pending:N0} pending");
        due.Row("late, least, ms", "F1", Better.Less, alone[0], beside[0]);
        due.Row("late, median, ms", "F1", Better.Less, alone[alone.Length / 2], beside[beside.Length / 2]);
        due.Row("late, p99, ms", "F1", Better.Less, alone[alone.Length * 99 / 100], beside[beside.Length * 99 / 100]);
        due.Row("managed heap, MB", "F0", Better.Less, aloneMegabytes, HeapMegabytes());

        await MeasureStreams(orleans, pending / 10);
    }

    private static double HeapMegabytes() => GC.GetTotalMemory(forceFullCollection: true) / 1e6;

    private static IAsyncStream<DateTimeOffset> TimesOf(IStreamProvider streams, int item) =>
        streams.GetStream<DateTimeOffset>(HandlingCounterGrain.Namespace, $"times{item % Producers}");

    private static async Task AwaitCount(IClusterClient orleans, Type counter, string key, int count)
    {
        while (await orleans.GetGrain<ICountingGrain>(key, counter.FullName).Count() < count)
        {
            await Task.Delay(5);
        }
    }

    private static async Task<double[]> MeasureLateness(
        GranaryScheduler scheduler, IStreamProvider streams, CancellationToken cancellationToken)
    {
        const int Items = DueItemsPerSecond * DueSeconds;
        var late = HandlingCounterGrain.LateMilliseconds;
        late.Clear();
        var start = DateTimeOffset.UtcNow.AddSeconds(3);
        await Parallel.ForAsync(0, Items, Concurrency, async (i, token) =>
        {
            var dueAt = start.AddSeconds((double)i / DueItemsPerSecond);
            await scheduler.ScheduleAsync(TimesOf(streams, i), dueAt, dueAt, id: null, token);
        });
        await Eventually.Holds("all have arrived", () => Task.FromResult(late.Count >= Items), TimeSpan.FromMinutes(2), cancellationToken);
        return [.. late.Order()];
    }

    private async Task CompareRates(IClusterClient orleans, CancellationToken cancellationToken)
    {
        List<(double Saving, double Handling)> rounds = [];
        for (var round = 0; round <= options.Rounds; round++)
        {
            var saving = await MeasureRate(typeof(SavingCounterGrain), SavingCounterGrain.Namespace, items: 10_000);
            rounds.Add((saving, await MeasureRate(typeof(HandlingCounterGrain), HandlingCounterGrain.Namespace, items: 100_000)));
        }

        // The first round warms up.
        rounds.RemoveAt(0);
        report.Table("One subscriber that counts each item exactly once", "saving each item", "IQueueHandler").Row(
            $"items/s, {Producers} producers", "F0", Better.More, Median.Of(rounds, static round => round.Saving),
            Median.Of(rounds, static round => round.Handling), isPrincipal: true, target: 10);

        async Task<double> MeasureRate(Type counter, string space, int items)
        {
            var key = $"{Guid.NewGuid()}";
            var stream = orleans.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream<int>(space, key);
            var producers = new ParallelOptions { MaxDegreeOfParallelism = Producers, CancellationToken = cancellationToken };
            var clock = Stopwatch.StartNew();
            await Parallel.ForAsync(0, items, producers, async (i, _) => await stream.OnNextAsync(i));
            await AwaitCount(orleans, counter, key, items);
            return items / clock.Elapsed.TotalSeconds;
        }
    }

    // The subscribers' activations are the application's share.
    private async Task MeasureStreams(IClusterClient orleans, int count)
    {
        var streams = orleans.GetStreamProvider(GranaryQueueStreams.ProviderName);
        var before = HeapMegabytes();
        await Parallel.ForAsync(0, count, Concurrency, async (i, _) => await AwaitCount(orleans, typeof(SavingCounterGrain), $"s{i}", 0));
        var active = HeapMegabytes();
        var clock = Stopwatch.StartNew();
        await Parallel.ForAsync(0, count, Concurrency, async (i, _) =>
            await streams.GetStream<int>(SavingCounterGrain.Namespace, $"s{i}").OnNextAsync(i));
        await Parallel.ForAsync(0, count, Concurrency, async (i, _) => await AwaitCount(orleans, typeof(SavingCounterGrain), $"s{i}", 1));
        await Console.Error.WriteLineAsync($"{count / clock.Elapsed.TotalSeconds:F0} new streams/s");
        report.Table($"One item to each of {count:N0} streams", "the active subscribers", "with their items")
            .Row("growth of the managed heap, MB", "F0", Better.Less, active - before, HeapMegabytes() - before);
    }
}
