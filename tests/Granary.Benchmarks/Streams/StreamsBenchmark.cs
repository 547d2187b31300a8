using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.Client;
using HdrHistogram;

namespace Granary.Benchmarks.Streams;

/// <summary>Measures a server on which 10,000 grains have durable subscriptions to 1,000 prefixes. All puts arrive by gRPC.</summary>
internal sealed class StreamsBenchmark(bool quick, Report report)
{
    private const int Grains = 10_000;
    private const int Prefixes = 1000;
    private const int Callers = 100;

    private readonly Arrivals _arrivals = new();

    private int Rounds => quick ? 1 : 5;

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var server = await EmbeddedServer.Start(_arrivals, cancellationToken);
        await Concurrently(Grains, i => server.Grains.GetGrain<ISubscriberGrain>(i).Subscribe(PrefixOf(i)), cancellationToken);
        await MeasureIdleCost(server, cancellationToken);
        await MeasureFanOut(server, cancellationToken);
        await MeasureLatency(server, cancellationToken);
    }

    private async Task MeasureIdleCost(EmbeddedServer subscribed, CancellationToken cancellationToken)
    {
        await using var plain = await EmbeddedServer.Start(arrivals: null, cancellationToken);
        var load = new ClientLoad(new CompareOptions
        {
            Rounds = Rounds,
            Warmup = TimeSpan.FromSeconds(0.5),
            Duration = TimeSpan.FromSeconds(quick ? 1 : 3),
            RestartKeys = 0,
        });
        var rounds = await Repeat(warmups: 3, async () => (Without: await PutRate(plain), With: await PutRate(subscribed)));
        var (without, with) = (Median.Of(rounds, static round => round.Without), Median.Of(rounds, static round => round.With));
        report.Table($"Puts with {Grains} idle subscriptions", "without", "with")
            .Row($"puts/s, {Callers} callers", "F0", Better.More, without, with, target: 0.95);

        async Task<double> PutRate(EmbeddedServer server) =>
            (await load.Measure(Callers, key => Put(server, key, cancellationToken), cancellationToken)).PerSecond;
    }

    private async Task MeasureFanOut(EmbeddedServer server, CancellationToken cancellationToken)
    {
        var puts = (quick ? 3 : 10) * Prefixes;
        var events = puts * (Grains / Prefixes);
        var rounds = await Repeat(warmups: 2, () => _arrivals.Measure(
            events, () => Concurrently(puts, i => Put(server, PrefixOf(i), cancellationToken), cancellationToken), cancellationToken));
        var rate = Median.Of(rounds, time => events / time.TotalSeconds);
        report.Output.WriteLine($"\n### Fan-out to {Grains} grains on {Prefixes} prefixes\n{rate:F0} events/s");
    }

    private async Task MeasureLatency(EmbeddedServer server, CancellationToken cancellationToken)
    {
        await server.Grains.GetGrain<ISubscriberGrain>(Grains).Subscribe("streamed");
        var options = new WatchOptions { StartRevision = (await server.Client.GetStatusAsync(cancellationToken)).Revision + 1 };
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var watching = Watch();
        var rounds = await Repeat(warmups: 2, async () => (Watcher: await Latency("watched"), Grain: await Latency("streamed")));
        await stopping.CancelAsync();
        await watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

        var table = report.Table("From the start of a put to its event", "gRPC watcher", "grain");
        var (watcher, grain) = Medians(static latency => latency.P50);
        table.Row("p50, ms", "F3", Better.Less, watcher, grain);
        table.Targets.Add(new Target(table.Title, "p50 above the watcher's", Better.Less, 1, grain - watcher, " ms"));
        (watcher, grain) = Medians(static latency => latency.P99);
        table.Row("p99, ms", "F3", Better.Less, watcher, grain);

        (double, double) Medians(Func<Percentiles, double> select) =>
            (Median.Of(rounds, round => select(round.Watcher)), Median.Of(rounds, round => select(round.Grain)));

        async Task Watch()
        {
            await foreach (var update in server.Client.WatchAsync("watched", options, stopping.Token))
            {
                _arrivals.Add(update.Events.Count);
            }
        }

        async Task<Percentiles> Latency(string key)
        {
            var microseconds = new LongHistogram((long)TimeSpan.FromMinutes(2).TotalMicroseconds, 3);
            while (microseconds.TotalCount < (quick ? 100 : 500))
            {
                var time = await _arrivals.Measure(1, () => Put(server, key, cancellationToken), cancellationToken);
                microseconds.RecordValue((long)time.TotalMicroseconds);
            }

            return Percentiles.Of(microseconds);
        }
    }

    /// <summary>Returns the results of the rounds that follow the warm-up rounds.</summary>
    private async Task<List<T>> Repeat<T>(int warmups, Func<Task<T>> round)
    {
        List<T> results = [];
        while (results.Count < Rounds + (quick ? 0 : warmups))
        {
            results.Add(await round());
        }

        return results[^Rounds..];
    }

    private static string PrefixOf(int number) => $"prefixes/{number % Prefixes}/";

    private static Task<PutResult> Put(EmbeddedServer server, string key, CancellationToken cancellationToken) =>
        server.Client.PutAsync(key, ClientLoad.Value, cancellationToken: cancellationToken);

    private static Task Concurrently(int count, Func<int, Task> call, CancellationToken cancellationToken) => Parallel.ForAsync(
        0, count, new ParallelOptions { MaxDegreeOfParallelism = Callers, CancellationToken = cancellationToken }, (i, _) => new(call(i)));
}
