using System.CommandLine;
using System.Diagnostics;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Applications;

/// <summary>Measures three instances of an Orleans application, each in a process of its own.</summary>
internal static class ApplicationCommands
{
    private const int HotGrains = 20_000;
    private const int WritesPerSecond = 2000;
    private const int StatesPerFill = 50_000;

    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(5);

    public static Command CreateGrains()
    {
        var states = new Option<long>("--states") { Description = "The number of states of 1 KB.", DefaultValueFactory = _ => 5_000_000 };
        return MeasuringCommand.Create(
            "grains",
            "Restart three instances with many states in turn, under 2,000 writes a second, and beside a tenth of the states.",
            [states],
            (parsed, quick, report, token) => WithInstances(
                redis: null, instances => CompareSizes(instances, parsed.GetValue(states) / (quick ? 25 : 1), report, token)));
    }

    public static Command CreateRecovery() => MeasuringCommand.Create(
        "recovery",
        "Compare how soon grains continue after instances were killed, with Orleans on Redis. Both have their defaults.",
        [],
        async (_, _, report, token) =>
        {
            await using var redis = await RedisServer.Start(token);
            var onRedis = await WithInstances(redis, instances => MeasureRecovery(instances, token));
            var ours = await WithInstances(redis: null, instances => MeasureRecovery(instances, token));
            var table = report.Table("Recovery of three instances", "Redis", "embedded Granary");
            table.Row("one is killed: longest pause of a grain, s", "F1", Better.Less, onRedis.Pause, ours.Pause, isPrincipal: true);
            table.Row("all are killed, and two return: until all grains serve, s", "F1", Better.Less, onRedis.Restart, ours.Restart);
        });

    private static async Task<T> WithInstances<T>(RedisServer? redis, Func<Instance[], Task<T>> measure)
    {
        var home = Directory.CreateTempSubdirectory("granary-instances-");
        var instances = Instance.Three(home.FullName, redis);
        try
        {
            return await measure(instances);
        }
        finally
        {
            await Task.WhenAll(instances.Select(static instance => instance.DisposeAsync().AsTask()));
            home.Delete(recursive: true);
        }
    }

    private static async Task<(double Pause, double Restart)> MeasureRecovery(Instance[] instances, CancellationToken cancellationToken)
    {
        long[] keys = [.. Enumerable.Range(0, 60).Select(static key => (long)key)];
        await Task.WhenAll(instances.Select(instance => instance.Start(cancellationToken)));
        var load = new CounterLoad(instances, keys, perSecond: 200);
        await load.During(KillOne(), cancellationToken);
        var pause = load.LongestPause.TotalSeconds;

        await instances[2].Start(cancellationToken);
        await Task.WhenAll(instances.Select(static instance => instance.End(Signals.Kill)));
        var clock = Stopwatch.StartNew();
        await Task.WhenAll(instances[..2].Select(instance => instance.Start(cancellationToken)));
        await load.During(AllAdvance(), cancellationToken);
        var restart = clock.Elapsed.TotalSeconds;
        return await load.CountLost(cancellationToken) == 0 ? (pause, restart) : throw new InvalidOperationException("A write was lost.");

        async Task KillOne()
        {
            await AllAdvance();
            await Task.Delay(TimeSpan.FromSeconds(3), cancellationToken);
            await instances[2].End(Signals.Kill);
            await Task.Delay(TimeSpan.FromSeconds(2), cancellationToken);
            await AllAdvance();
        }

        Task AllAdvance() => Eventually.Holds(
            "all grains serve", () => Task.FromResult(load.HaveAllAdvanced(TimeSpan.FromSeconds(1))), Limit, cancellationToken);
    }

    private static async Task<bool> CompareSizes(Instance[] instances, long states, Report report, CancellationToken cancellationToken)
    {
        await Task.WhenAll(instances.Select(instance => instance.Start(cancellationToken)));
        var small = await FillAndRestart(instances, first: 0, states / 10, cancellationToken);
        var large = await FillAndRestart(instances, states / 10, states, cancellationToken);
        var table = report.Table("A rolling restart of three instances", $"{states / 10:N0} states", $"{states:N0} states");
        table.Row("slowest start, s", "F1", Better.Less, small.StartSeconds, large.StartSeconds, isPrincipal: true);
        table.Row("largest RSS of an instance, MB", "F0", Better.Less, small.PeakBytes / 1e6, large.PeakBytes / 1e6, isPrincipal: true);
        table.Row("acknowledged writes/s", "F0", Better.More, small.WritesPerSecond, large.WritesPerSecond);
        table.Row("lost writes", "F0", Better.Less, small.Lost, large.Lost);
        table.Row("snapshots loaded", "F0", Better.Less, small.Snapshots, large.Snapshots - small.Snapshots);
        return true;
    }

    private static async Task<RollingRestart> FillAndRestart(
        Instance[] instances, long first, long end, CancellationToken cancellationToken)
    {
        for (var next = first; next < end; next += StatesPerFill)
        {
            await instances[0].Call("fill", [next, Math.Min(end, next + StatesPerFill)], cancellationToken);
            Console.Error.WriteLine($"{Math.Min(end, next + StatesPerFill):N0} states");
        }

        var peakBytes = instances.Max(static instance => instance.PeakBytes);
        List<double> starts = [];
        long[] keys = [.. Enumerable.Range(0, HotGrains).Select(i => i * (end / HotGrains))];
        var load = new CounterLoad(instances, keys, WritesPerSecond);
        await load.During(RestartInTurn(), cancellationToken);
        var snapshots = instances.Sum(static instance => instance.Log.Split("Loaded the snapshot").Length - 1);
        return new RollingRestart(starts.Max(), peakBytes, load.AcknowledgedPerSecond, await load.CountLost(cancellationToken), snapshots);

        async Task RestartInTurn()
        {
            foreach (var instance in instances)
            {
                await Task.Delay(TimeSpan.FromSeconds(10), cancellationToken);
                peakBytes = Math.Max(peakBytes, instance.PeakBytes);
                await instance.End(Signals.Terminate);
                starts.Add((await instance.Start(cancellationToken)).TotalSeconds);
                Console.Error.WriteLine($"An instance was ready after {starts[^1]:F1} s");
            }

            await Task.Delay(TimeSpan.FromSeconds(10), cancellationToken);
            peakBytes = Math.Max(peakBytes, instances.Max(static instance => instance.PeakBytes));
        }
    }

    private sealed record RollingRestart(double StartSeconds, long PeakBytes, double WritesPerSecond, int Lost, int Snapshots);
}
