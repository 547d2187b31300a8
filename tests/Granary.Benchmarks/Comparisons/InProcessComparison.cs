using Granary.Benchmarks.Reports;
using Granary.Benchmarks.Streams;
using Granary.Client;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Compares the in-process client with a gRPC client over loopback, alternating, both in the server's process.</summary>
internal sealed class InProcessComparison(CompareOptions options, Report report)
{
    private const int Callers = 100;

    /// <summary>Measures, and prints a table.</summary>
    public async Task Run(CancellationToken cancellationToken)
    {
        List<Statistics> wireRounds = [];
        List<Statistics> directRounds = [];
        await using (var server = await EmbeddedServer.Start(arrivals: null, cancellationToken))
        {
            for (var round = 0; round < options.Rounds; round++)
            {
                wireRounds.Add(await Measure(server.Client, cancellationToken));
                directRounds.Add(await Measure(server.InProcessClient, cancellationToken));
                Console.Error.WriteLine($"by gRPC {wireRounds[^1]}, within the cluster {directRounds[^1]}");
            }
        }

        var table = report.Table("The client of the server's own process", "by gRPC", "within the cluster");
        Row("puts/s, 100 callers", static figures => figures.Put);
        Row("puts/s, one caller", static figures => figures.PutOfOne);
        Row("reads of one key/s, 100 callers", static figures => figures.Get);
        Row("reads of one key/s, one caller", static figures => figures.GetOfOne);
        Row("events/s of 20 watches of the same", static figures => figures.Watch);

        void Row(string name, Func<Statistics, ClientLoad.Rate> figure)
        {
            table.Row(
                name, "F0", Better.More, Median.Of(wireRounds, round => figure(round).PerSecond), Median.Of(directRounds, round => figure(round).PerSecond), isPrincipal: true);
            table.Row("— bytes allocated for one", "F0", Better.Less, Median.Of(wireRounds, round => figure(round).Bytes), Median.Of(directRounds, round => figure(round).Bytes));
        }
    }

    private async Task<Statistics> Measure(IGranaryClient client, CancellationToken cancellationToken)
    {
        var load = new ClientLoad(options);
        return new Statistics(
            await load.Measure(Callers, Put, cancellationToken),
            await load.Measure(1, Put, cancellationToken),
            await load.Measure(Callers, Get, cancellationToken),
            await load.Measure(1, Get, cancellationToken),
            await ClientLoad.Watch(client, (start, told, ending) => ClientLoad.Told(client, start, told, ending), cancellationToken));

        Task Put(string key) => client.PutAsync(key, ClientLoad.Value, cancellationToken: cancellationToken);

        Task Get(string key) => client.GetAsync(key, cancellationToken);
    }

    private sealed record Statistics(ClientLoad.Rate Put, ClientLoad.Rate PutOfOne, ClientLoad.Rate Get, ClientLoad.Rate GetOfOne, ClientLoad.Rate Watch);
}
