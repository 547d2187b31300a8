using System.Diagnostics;
using Granary.Benchmarks.Load;
using Granary.Benchmarks.Reports;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Benchmarks.Comparisons;

/// <summary>Measures what a continuous backup to a local directory costs, and how long a restore takes.</summary>
internal sealed class BackupComparison(CompareOptions options, Report report)
{
    private static readonly TimeSpan Deadline = TimeSpan.FromMinutes(5);

    public async Task Run(CancellationToken cancellationToken)
    {
        var directory = Directory.CreateTempSubdirectory("granary-backup-").FullName;
        try
        {
            await ComparePuts($"--backup-url=file://{directory}/puts", cancellationToken);
            await MeasureRestore(directory, cancellationToken);
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }

    private static Task BackedUp(Server server, CancellationToken cancellationToken) => Eventually.Holds(
        "the backup has caught up",
        async () => await new BackupAdmin.BackupAdminClient(server.Channel).BackupStatusAsync(new BackupStatusRequest(), cancellationToken: cancellationToken) is { LagSeconds: 0, Revision: > 0 },
        Deadline,
        cancellationToken);

    private static async Task<(double Seconds, double PeakMegabytes)> Measure(string[] arguments, CancellationToken cancellationToken)
    {
        var (start, peak) = (Stopwatch.GetTimestamp(), 0.0);
        var process = Tool.StartGranary(arguments);
        var (id, running) = (process.Id, Tool.End(process, cancellationToken));
        while (await Task.WhenAny(running, Task.Delay(50, cancellationToken)) != running)
        {
            try
            {
                peak = ProcessSample.PeakRssMegabytes(id);
            }
            catch (Exception exception) when (exception is IOException or InvalidOperationException)
            {
                // The process has just exited.
            }
        }

        return await running is { ExitCode: not 0 } failed ? throw new InvalidOperationException(failed.All) : (Stopwatch.GetElapsedTime(start).TotalSeconds, peak);
    }

    private async Task ComparePuts(string backupFlag, CancellationToken cancellationToken)
    {
        // Every value differs from the others in its change file, so compression gains nothing.
        var (work, keys) = (new Case("put", Workload.Put, 100), new KeySpace(100_000, 16, 256, 1, values: 16_384));
        await using var without = await LoadedServer.Start(Product.Granary, work, keys, options, cancellationToken);
        await using var with = await LoadedServer.Start(Product.Granary, work, keys, options, cancellationToken, backupFlag);
        var rounds = new List<(LoadResult Without, LoadResult With)>();
        for (var round = 0; round < options.Rounds; round++)
        {
            rounds.Add((await without.Turn(cancellationToken), await with.Turn(cancellationToken)));
        }

        var table = report.Table("Puts of 100 clients", "no backup", "backup");
        var ratio = Median.Of(rounds, static round => round.With.RequestsPerSecond / round.Without.RequestsPerSecond);
        table.Row(
            "per second", "N0", Better.More, Median.Of(rounds, static round => round.Without.RequestsPerSecond), Median.Of(rounds, static round => round.With.RequestsPerSecond), ratio, isPrincipal: true);
        var (before, after) = (rounds.Max(static round => round.Without.ServerRssMegabytes!.Value), rounds.Max(static round => round.With.ServerRssMegabytes!.Value));
        table.Row("highest RSS after a round, MB", "F0", Better.Less, before, after);
        table.Targets.Add(new Target("puts with a backup", "throughput", Better.More, 0.9, ratio));
        table.Targets.Add(new Target("puts with a backup", "additional RSS", Better.Less, 64, after - before, " MB"));
    }

    private async Task MeasureRestore(string directory, CancellationToken cancellationToken)
    {
        var (url, keys) = ($"file://{directory}/restore", new KeySpace(options.RestartKeys, 16, 256, 1, values: 16_384));
        await using (var server = await Server.Start(Product.Granary, cancellationToken))
        {
            await Fill.Run(new Uri(server.Address), keys, cancellationToken);
            await server.Stop(cancellationToken);
            server.Flags.Add($"--backup-url={url}");
            await server.StartAgain(cancellationToken);
            await BackedUp(server, cancellationToken);
            var load = new LoadOptions { Endpoints = [new Uri(server.Address)], Keys = keys, Warmup = TimeSpan.Zero, Duration = TimeSpan.FromSeconds(1) };
            for (var puts = 0L; puts < keys.Count; load = load with { Turn = load.Turn + 1 })
            {
                puts += (await LoadRun.Run(load, cancellationToken)).Requests;
            }

            await BackedUp(server, cancellationToken);
        }

        var first = await Measure(["backup", "restore", url, "--data-dir", $"{directory}/base", "--to-revision", $"{(keys.Count / 100) + 1}"], cancellationToken);
        var all = await Measure(["backup", "restore", url, "--data-dir", $"{directory}/all"], cancellationToken);
        var table = report.Table($"Restore of {keys.Count:N0} keys, and of as many puts to random keys", "base", "base and puts");
        table.Row("time, s", "F1", Better.Less, first.Seconds, all.Seconds);
        table.Row("peak RSS, MB", "F0", Better.Less, first.PeakMegabytes, all.PeakMegabytes);
        table.Targets.Add(new Target("restore", "time", Better.Less, 30, all.Seconds, " s"));
    }
}
