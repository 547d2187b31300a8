using Google.Protobuf;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>
/// Measures how very many watchers and very many keys affect puts, by alternating a Granary that has them with one that does not.
/// </summary>
internal sealed class ScaleComparison(CompareOptions options, Report report)
{
    private const int Streams = 10;
    private const int WatchersOfStream = 1_000;
    private const int FewKeys = 10_000;

    private static readonly Case Puts = new("put, 100 clients", Workload.Put, 100);

    public async Task Run(CancellationToken cancellationToken)
    {
        await IdleWatchers(cancellationToken);
        await ManyKeys(options.RestartKeys * 2, cancellationToken);
    }

    private async Task IdleWatchers(CancellationToken cancellationToken)
    {
        await using var without = await Start(Comparison.Keys, cancellationToken);
        await using var with = await Start(Comparison.Keys, cancellationToken);
        using var connection = new Connection(with.Endpoint);
        var streams = await Watchers.Open(connection, Streams, WatchersOfStream, static i => ByteString.CopyFromUtf8($"idle{i}"), cancellationToken);
        var work = Puts with { Title = $"{Puts.Title}: {Streams * WatchersOfStream:N0} idle watchers against none", RateTarget = 0.97 };
        await Compare(work, without, with, cancellationToken);
        streams.ForEach(static stream => stream.Dispose());
    }

    private async Task ManyKeys(int keys, CancellationToken cancellationToken)
    {
        await using var few = await Start(FewKeys, cancellationToken);
        await using var many = await Start(keys, cancellationToken);
        var work = Puts with { Title = $"{Puts.Title}: {keys:N0} keys against {FewKeys:N0}", RateTarget = 0.75, P99Target = 2 };
        await Compare(work, few, many, cancellationToken);
    }

    private Task<LoadedServer> Start(int keys, CancellationToken cancellationToken) =>
        LoadedServer.Start(Product.Granary, Puts, Comparison.KeySpace(keys), options, cancellationToken);

    private async Task Compare(Case work, LoadedServer without, LoadedServer with, CancellationToken cancellationToken)
    {
        var rounds = await Rounds<LoadResult>.Run(options.Rounds, work.Title, without, with, server => server.Turn(cancellationToken));
        Comparison.WriteRows(report.Table(work.Title, "without", "with"), work, rounds, isPrincipal: false);
    }
}
