using System.Diagnostics;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>Measures what three more members add. A CPU limit gives each member the same capacity, as its own machine would.</summary>
internal sealed class ScaleOut(StoresOptions options, double cores, Report report, CancellationToken stop)
{
    public async Task Run()
    {
        await using var fleet = new GranaryFleet(options, stop);
        await fleet.Start();
        await fleet.CreateStores();
        await fleet.FillStores();
        var three = await LimitedPuts(fleet);

        // No client writes between the two readings of the disk space.
        var before = await fleet.DiskMegabytes();
        for (var i = 0; i < StoreFleet.Machines; i++)
        {
            await fleet.AddMember();
        }

        var start = Stopwatch.GetTimestamp();
        var moves = await fleet.Rebalance();
        await Console.Error.WriteLineAsync($"The rebalance moved {moves} replicas in {Stopwatch.GetElapsedTime(start).TotalSeconds:F1} s.");
        var after = await fleet.DiskMegabytes();
        var six = await LimitedPuts(fleet);

        var table = report.Table($"{options.Stores} stores of {options.Megabytes} MB on members with {cores} cores each", "three", "six");
        table.Row("total puts per second", "N0", Better.More, three.PerSecond, six.PerSecond, isPrincipal: true, target: 1.6);
        table.Row("failed calls", "N0", Better.Less, three.Errors, six.Errors);
        table.Row("cores used per member", "F3", Better.Less, three.Cores, six.Cores);
        table.Row("mean disk per member, MB", "N0", Better.Less, before.Average(), after.Average(), isPrincipal: true, target: 0.55);
        table.Row("disk of the fullest member, MB", "N0", Better.Less, before.Max(), after.Max());
    }

    private async Task<(double PerSecond, long Errors, double Cores)> LimitedPuts(GranaryFleet fleet)
    {
        // The background work of the fill or the moves would use up the limit.
        await Task.Delay(options.Duration, stop);
        var leaders = await fleet.Leaders();
        List<CpuLimit> limits = [];
        try
        {
            foreach (var server in fleet.Servers)
            {
                limits.Add(new CpuLimit(server.ProcessId, cores));
            }

            var puts = fleet.Puts(leaders);
            var used = await fleet.CoresDuring(puts);
            var (perSecond, errors) = await puts;
            return (perSecond, errors, used / limits.Count);
        }
        finally
        {
            limits.ForEach(static limit => limit.Dispose());
        }
    }
}
