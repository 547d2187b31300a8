using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Runs the same workloads against etcd and Granary in turn, each workload on two fresh servers.</summary>
internal sealed class Comparison(CompareOptions options, Report report)
{
    public const int Keys = 100_000;
    public const int ValueBytes = 256;

    public static KeySpace KeySpace(int keys) => new(keys, keyBytes: 16, ValueBytes, seed: 1);

    public async Task Run(IEnumerable<Case> cases, CancellationToken cancellationToken)
    {
        foreach (var one in cases)
        {
            var keys = one.NewKeys();
            await using var etcd = await LoadedServer.Start(Product.Etcd, one, keys, options, cancellationToken);
            await using var granary = await LoadedServer.Start(Product.Granary, one, keys, options, cancellationToken);
            var rounds = await Rounds<LoadResult>.Run(options.Rounds, one.Title, etcd, granary, server => server.Turn(cancellationToken));
            WriteRows(report.Table(one.Title), one, rounds, isPrincipal: true);
        }
    }

    public static void WriteRows(ComparisonTable table, Case one, Rounds<LoadResult> rounds, bool isPrincipal)
    {
        table.Row("req/s", "F0", Better.More, RateOf(rounds.Other), RateOf(rounds.Ours), isPrincipal, one.RateTarget);
        rounds.Row(table, "p50, ms", "F2", Better.Less, r => r.P50Milliseconds);
        rounds.Row(table, "p99, ms", "F2", Better.Less, r => r.P99Milliseconds, isPrincipal, one.P99Target);
        rounds.Row(table, "slowest request, ms", "F0", Better.Less, r => r.MaxMilliseconds);
        if (rounds.Ours[0].EventsPerSecond is not null)
        {
            rounds.Row(table, "events/s", "F0", Better.More, r => r.EventsPerSecond!.Value);
            table.Row("watches behind at the end, s", "F2", Better.Neither, LagOf(rounds.Other), LagOf(rounds.Ours));
        }

        rounds.Row(table, "server CPU, µs/op", "F1", Better.Less, r => r.ServerCpuMicrosecondsPerRequest!.Value, isPrincipal, one.CpuTarget);
        rounds.Row(table, "client CPU, µs/op", "F1", Better.Neither, r => r.ClientCpuMicrosecondsPerRequest);
        rounds.Row(table, "RSS, MB", "F0", Better.Less, r => r.ServerRssMegabytes!.Value, isPrincipal, one.RssTarget);
        table.Row("errors", "F0", Better.Neither, rounds.Other.Sum(r => r.Errors), rounds.Ours.Sum(r => r.Errors));
        rounds.Row(table, "CPU used by others, %", "F0", Better.Neither, r => 100 * r.OthersCpuShare);
    }

    private static double RateOf(IReadOnlyList<LoadResult> rounds) =>
        rounds.Any(static round => round.HasFailed) ? double.NaN : Median.Of(rounds, static round => round.RequestsPerSecond);

    private static double LagOf(IReadOnlyList<LoadResult> rounds) => Math.Max(0, rounds.Max(static round => round.WatchLagSeconds!.Value));
}
