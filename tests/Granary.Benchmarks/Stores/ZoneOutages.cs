using System.Diagnostics;
using Granary.Benchmarks.Reports;
using Granary.Protos.Admin;
using Granary.TestSupport;

namespace Granary.Benchmarks.Stores;

/// <summary>Six members in three zones: one hangs, then it is lost and its stores are repaired, and then another zone is killed.</summary>
/// <remarks>The third zone stays. There, each store has a writer at the member with its replica, and one at the other.</remarks>
internal sealed class ZoneOutages(StoresOptions options, Report report, CancellationToken stop)
{
    private const int RepairDelaySeconds = 15;

    private static readonly TimeSpan Outage = TimeSpan.FromSeconds(6);

    public async Task Run()
    {
        string[] flags = [.. options.Flags, $"--store-repair-delay={RepairDelaySeconds}s"];
        await using var fleet = new GranaryFleet(options with { Flags = flags }, stop);
        await fleet.Cluster.FoundInZones(stop);
        await fleet.CreateStores();
        await fleet.FillStores();
        var members = fleet.Cluster.Group.Servers;
        await Measure(fleet, "a member hangs", async () =>
        {
            Signals.TrySend(members[3].ProcessId, Signals.StandStill);
            await Task.Delay(Outage, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Signals.TrySend(members[3].ProcessId, Signals.Continue);
        });
        await Measure(fleet, "a member is lost and repaired", async () =>
        {
            var start = Stopwatch.GetTimestamp();
            await members[3].Kill(stop);
            var spread = (await fleet.List()).Count(static store => store.Condition is { ServingReplicas: 3, CriticalZones: [] });
            var seconds = Stopwatch.GetElapsedTime(start).TotalSeconds - RepairDelaySeconds;
            await Console.Error.WriteLineAsync($"{spread} stores have replicas in three zones, {seconds:F1} s after the repair's delay.");
        });
        await Measure(fleet, "a zone is killed", () => Task.WhenAll(members[1].Kill(stop), members[4].Kill(stop)));
    }

    private async Task Measure(GranaryFleet fleet, string fault, Func<Task> inject)
    {
        await fleet.Leaders();
        var stores = await fleet.List();
        var direct = stores.Select(store => WriterOf(store, hasReplica: true)).ToList();
        var relayed = stores.Select(store => WriterOf(store, hasReplica: false)).ToList();
        List<SteadyWriter> writers = [.. direct, .. relayed];
        try
        {
            await AwaitWrites();
            await inject();
            await AwaitWrites();
        }
        finally
        {
            await Task.WhenAll(writers.Select(static writer => writer.DisposeAsync().AsTask()));
        }

        var table = report.Table($"{options.Stores} stores of {options.Megabytes} MB in three zones, {fault}", "at a replica", "relayed");
        table.Targets.Add(new Target(table.Title, "longest pause", Better.Less, 2, PauseOf(writers), " s"));
        table.Targets.Add(new Target(table.Title, "failed calls at a replica", Better.Less, 0, FailuresOf(direct), Unit: ""));
        table.Row("longest pause, s", "F2", Better.Less, PauseOf(direct), PauseOf(relayed));
        table.Row("failed calls", "N0", Better.Less, FailuresOf(direct), FailuresOf(relayed));

        SteadyWriter WriterOf(StoreStatus store, bool hasReplica)
        {
            Server[] staying = [fleet.Cluster.Group.Servers[2], fleet.Cluster.Group.Servers[5]];
            var member = staying.Single(one => store.Replicas.Any(replica => replica.Member == one.MemberName) == hasReplica);
            return new SteadyWriter([new Uri(fleet.Cluster.AddressOf(store.Name, member))]);
        }

        Task AwaitWrites()
        {
            var targets = writers.ConvertAll(static writer => (Writer: writer, Count: writer.Acknowledged + 30));
            return Eventually.Holds(
                "every store writes",
                () => Task.FromResult(targets.TrueForAll(static one => one.Writer.Acknowledged >= one.Count)),
                TimeSpan.FromMinutes(1),
                stop);
        }
    }

    private static double PauseOf(List<SteadyWriter> writers) => writers.Max(static writer => writer.LongestPause).TotalSeconds;

    private static int FailuresOf(List<SteadyWriter> writers) => writers.Sum(static writer => writer.Failed);
}
