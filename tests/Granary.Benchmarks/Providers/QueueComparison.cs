using System.Diagnostics;
using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.Orleans;
using Granary.TestSupport;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Streams;

namespace Granary.Benchmarks.Providers;

/// <summary>Compares queue streams with Orleans' ADO.NET provider on PostgreSQL, from the producer to the subscribing grain.</summary>
/// <param name="script">Orleans' <c>PostgreSQL-Streaming.sql</c>, which its package does not contain.</param>
internal sealed class QueueComparison(CompareOptions options, FileInfo script, Report report)
{
    private const int Producers = 100;
    private const int TimedItems = 100;

    public async Task Run(CancellationToken cancellationToken)
    {
        await using var postgres = await PostgresServer.Start(cancellationToken);
        await postgres.MakeAdoNetTables(cancellationToken);
        await postgres.Execute(await File.ReadAllTextAsync(script.FullName, cancellationToken), cancellationToken);
        await using var server = await Server.Start(Product.Granary, cancellationToken);
        await using var adoNet = await ComparedSilo.Start("ADO.NET", silo => AddAdoNet(silo, postgres.ConnectionString()));
        await using var remote = await ComparedSilo.Start("Granary", static silo => silo.UseGranary(), server);
        await using var embedded = await ComparedSilo.Start("embedded Granary", static silo => silo.UseGranary());
        Dictionary<ComparedSilo, List<(double Rate, double[] Delays)>> rounds = new() { [adoNet] = [], [remote] = [], [embedded] = [] };
        for (var round = 0; round < options.Rounds; round++)
        {
            foreach (var (silo, results) in rounds)
            {
                var streams = silo.Services.GetRequiredService<IClusterClient>().GetStreamProvider(GranaryQueueStreams.ProviderName);
                await MeasureRate(streams, options.Warmup, cancellationToken);
                var rate = await MeasureRate(streams, options.Duration, cancellationToken);
                results.Add((rate, await MeasureDelays(streams, cancellationToken)));
                Console.Error.WriteLine($"{silo.Name}: {rate:F0} items/s");
            }
        }

        foreach (var ours in (ComparedSilo[])[remote, embedded])
        {
            var table = report.Table($"Queue streams: {ours.Name} beside {adoNet.Name}", adoNet.Name, ours.Name);
            Row("items delivered/s, 100 producers", "F0", Better.More, static round => round.Rate);
            Row("delay at 20 items/s, median, ms", "F1", Better.Less, static round => round.Delays[TimedItems / 2]);
            Row("delay at 20 items/s, p95, ms", "F1", Better.Less, static round => round.Delays[TimedItems * 95 / 100]);

            void Row(string name, string format, Better better, Func<(double Rate, double[] Delays), double> figure) =>
                table.Row(name, format, better, Median.Of(rounds[adoNet], figure), Median.Of(rounds[ours], figure), isPrincipal: true);
        }
    }

    // The pool stays within PostgreSQL's default number of connections.
    private static void AddAdoNet(ISiloBuilder silo, string connection) => silo.AddMemoryGrainStorage("PubSubStore")
        .AddAdoNetStreams(GranaryQueueStreams.ProviderName, streams =>
        {
            streams.Invariant = "Npgsql";
            streams.ConnectionString = $"{connection};Maximum Pool Size=50";
        });

    // The time includes the delivery of the backlog.
    private static async Task<double> MeasureRate(IStreamProvider streams, TimeSpan duration, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        var deliveries = await Task.WhenAll(Enumerable.Range(0, Producers).Select(async producer =>
        {
            List<Task> own = [];
            while (clock.Elapsed < duration)
            {
                own.Add(await TimedItemGrain.Publish(streams, producer));
            }

            await Task.WhenAll(own).WaitAsync(TimeSpan.FromMinutes(2), cancellationToken);
            return own.Count;
        }));
        return deliveries.Sum() / clock.Elapsed.TotalSeconds;
    }

    private static async Task<double[]> MeasureDelays(IStreamProvider streams, CancellationToken cancellationToken)
    {
        List<Task<TimeSpan>> delays = [];
        var random = new Random(1);
        while (delays.Count < TimedItems)
        {
            await Task.Delay(random.Next(100), cancellationToken);
            delays.Add(await TimedItemGrain.Publish(streams, random.Next(Producers)));
        }

        var all = await Task.WhenAll(delays).WaitAsync(TimeSpan.FromMinutes(2), cancellationToken);
        return [.. all.Select(static delay => delay.TotalMilliseconds).Order()];
    }
}
