using System.Diagnostics;
using Google.Protobuf;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.Protos;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Measures how fast one watcher with <c>prev_kv</c> reads the history that 100 clients have just written at full speed.</summary>
/// <param name="engine">Granary's <c>--engine</c>.</param>
internal sealed class CatchUpComparison(CompareOptions options, string engine, Report report)
{
    // A watcher that is slower than this would hardly gain on the writers, with whom it shares the CPUs.
    private const double TargetFactor = 1.5;

    private static readonly (int ValueBytes, int Keys)[] Sizes = [(256, 20_000), (4 << 10, 5_000), (16 << 10, 2_000), (256 << 10, 200)];

    /// <summary>The value sizes, as <c>--only</c> takes them.</summary>
    public static string[] Parts => [.. Sizes.Select(static size => $"{size.ValueBytes}")];

    public async Task Run(string? only, CancellationToken cancellationToken)
    {
        foreach (var (valueBytes, count) in Sizes.Where(size => only is null || only == $"{size.ValueBytes}"))
        {
            var title = $"Catch-up, values of {valueBytes} bytes, engine {engine}";
            var keys = new KeySpace(count, keyBytes: 64, valueBytes, seed: 1);
            var rounds = await Rounds<Rates>.Run(options.Rounds, title, product => Measure(product, keys, cancellationToken));
            var table = report.Table(title);
            rounds.Row(table, "puts/s", "F0", Better.More, static rates => rates.Puts);
            rounds.Row(table, "events/s", "F0", Better.More, static rates => rates.Events, isPrincipal: true);
            rounds.Row(table, "server CPU, µs/event", "F1", Better.Less, static rates => rates.ServerMicroseconds);
            rounds.Row(table, "client CPU, µs/event", "F1", Better.Neither, static rates => rates.ClientMicroseconds);
            var factor = Median.Of(rounds.Ours, static rates => rates.Events / rates.Puts);
            table.Targets.Add(new Target(title, "events/s by puts/s", Better.More, TargetFactor, factor));
        }
    }

    private async Task<Rates> Measure(Product product, KeySpace keys, CancellationToken cancellationToken)
    {
        var ownEngine = product == Product.Granary ? engine : null;
        await using var database = ownEngine == "postgres" ? await PostgresServer.Start(cancellationToken) : null;
        await using var server = Server.NotStarted(product, LoadedServer.Quota);
        string[] flags = ownEngine switch
        {
            null => [],
            "postgres" => ["--engine=postgres", $"--postgres={database!.ConnectionString()}"],
            _ => [$"--engine={engine}", $"--listen-peer-urls={server.PeerAddress}"],
        };
        Array.ForEach(flags, server.Flags.Add);
        await server.StartAgain(cancellationToken);
        var endpoint = new Uri(server.Address);
        using var connection = new Connection(endpoint);
        await Fill.Run(endpoint, keys, cancellationToken);
        var first = await Revision(connection, cancellationToken) + 1;
        var load = new LoadOptions { Endpoints = [endpoint], Keys = keys, Warmup = options.Warmup / 4, Duration = options.Duration / 2 };
        var puts = await LoadRun.Run(load, cancellationToken);
        var last = await Revision(connection, cancellationToken);

        var serverBefore = ProcessSample.Of(server.ProcessId).Cpu;
        var clientBefore = ProcessSample.Of(Environment.ProcessId).Cpu;
        var start = Stopwatch.GetTimestamp();
        await Watch(connection, first, last, cancellationToken);
        var events = last - first + 1;
        return new Rates(
            puts.RequestsPerSecond,
            events / Stopwatch.GetElapsedTime(start).TotalSeconds,
            (ProcessSample.Of(server.ProcessId).Cpu - serverBefore).TotalMicroseconds / events,
            (ProcessSample.Of(Environment.ProcessId).Cpu - clientBefore).TotalMicroseconds / events);
    }

    public static async Task<long> Revision(Connection connection, CancellationToken cancellationToken) =>
        (await connection.Maintenance.StatusAsync(new StatusRequest(), cancellationToken: cancellationToken)).Header.Revision;

    /// <summary>Reads the events of these revisions, each of which must have overwritten one key.</summary>
    public static async Task Watch(Connection connection, long first, long last, CancellationToken cancellationToken)
    {
        var all = ByteString.CopyFrom(0);
        using var stream = connection.WatchRevisions(cancellationToken);
        var create = new WatchCreateRequest { Key = all, RangeEnd = all, StartRevision = first, PrevKv = true };
        await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellationToken);
        for (var next = first; next <= last;)
        {
            if (!await stream.ResponseStream.MoveNext(cancellationToken) || stream.ResponseStream.Current.Canceled)
            {
                throw new InvalidOperationException($"The watch has ended before revision {next}.");
            }

            foreach (var change in stream.ResponseStream.Current.Events)
            {
                if (change.Kv.ModRevision != next++ || change.PrevKv is null)
                {
                    throw new InvalidOperationException($"The watch lacks revision {next - 1}, or its previous version.");
                }
            }
        }
    }

    private sealed record Rates(double Puts, double Events, double ServerMicroseconds, double ClientMicroseconds)
    {
        public override string ToString() => $"{Puts:F0} puts/s, {Events:F0} events/s";
    }
}
