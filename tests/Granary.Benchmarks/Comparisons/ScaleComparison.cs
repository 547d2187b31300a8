using Google.Protobuf;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Compares puts with and without very many watchers, and puts among very many keys with etcd's.</summary>
internal sealed class ScaleComparison(CompareOptions options, Report report)
{
    private const int Streams = 10;
    private const int WatchersOfStream = 1_000;

    private static readonly Case Puts = new("put, 100 clients", Workload.Put, 100);

    public async Task Run(CancellationToken cancellationToken)
    {
        await IdleWatchers(cancellationToken);
        await ManyKeys(cancellationToken);
    }

    public async Task IdleWatchers(CancellationToken cancellationToken)
    {
        await using var without = await Start(Product.Granary, Comparison.Keys, cancellationToken);
        await using var with = await Start(Product.Granary, Comparison.Keys, cancellationToken);
        using var connection = new Connection(with.Endpoint);
        var streams = await Watchers.Open(connection, Streams, WatchersOfStream, static i => ByteString.CopyFromUtf8($"idle{i}"), cancellationToken);
        var work = Puts with { Title = $"{Puts.Title}: {Streams * WatchersOfStream:N0} idle watchers against none", RateTarget = 0.97 };
        await Compare(work, without, with, ("without", "with"), cancellationToken);
        streams.ForEach(static stream => stream.Dispose());
    }

    public async Task ManyKeys(CancellationToken cancellationToken)
    {
        var keys = options.RestartKeys * 2;
        await using var etcd = await Start(Product.Etcd, keys, cancellationToken);
        await using var granary = await Start(Product.Granary, keys, cancellationToken);
        var work = Puts with { Title = $"{Puts.Title}, among {keys:N0} keys", RateTarget = 2 };
        await Compare(work, etcd, granary, ("etcd", "Granary"), cancellationToken);
    }

    private Task<LoadedServer> Start(Product product, int keys, CancellationToken cancellationToken) =>
        LoadedServer.Start(product, Puts, Comparison.KeySpace(keys), options, cancellationToken);

    private async Task Compare(
        Case work, LoadedServer other, LoadedServer ours, (string Other, string Ours) names, CancellationToken cancellationToken)
    {
        var rounds = await Rounds<LoadResult>.Run(options.Rounds, work.Title, other, ours, server => server.Turn(cancellationToken));
        Comparison.WriteRows(report.Table(work.Title, names.Other, names.Ours), work, rounds, isPrincipal: false);
    }
}
