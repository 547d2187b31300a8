using System.Diagnostics;
using Granary.Client;
using Granary.TestSupport;
using Microsoft.Extensions.Hosting;
using Orleans;

namespace Granary.Benchmarks.Streams;

/// <summary>Measures the time from the failure of one of three members until each grain has handled a put that follows it.</summary>
internal static class DeliveryPauses
{
    private const int Grains = 90;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    public static async Task Run(ClusterEngine engine, int rounds, CancellationToken cancellationToken)
    {
        Console.WriteLine("| fault | grains of the other members: median, s | slowest, s | within 2 s | its own grains: slowest, s |");
        Console.WriteLine("|---|---:|---:|---:|---:|");
        foreach (var (isKill, isLeader) in ((bool, bool)[])[(true, false), (true, true), (false, false)])
        {
            List<(bool HasSurvived, double Seconds)> pauses = [];
            for (var round = 0; round < rounds; round++)
            {
                pauses.AddRange(await Measure(engine, isKill, isLeader, cancellationToken));
            }

            var others = pauses.Where(static one => one.HasSurvived).Select(static one => one.Seconds).Order().ToList();
            var own = pauses.Where(static one => !one.HasSurvived).Select(static one => one.Seconds).DefaultIfEmpty(double.NaN).Max();
            var inTime = (double)others.Count(static seconds => seconds <= 2) / others.Count;
            var fault = $"{(isLeader ? "leader" : "follower")} {(isKill ? "killed" : "paused")}";
            Console.WriteLine($"| {fault} | {others[others.Count / 2]:F1} | {others[^1]:F1} | {inTime:P0} | {own:F1} |");
        }
    }

    private static async Task<IEnumerable<(bool, double)>> Measure(
        ClusterEngine engine, bool isKill, bool isLeader, CancellationToken cancellationToken)
    {
        await using var group = await MemberGroup.Start(Environment.ProcessPath!, engine, size: 3, cancellationToken);
        var leader = await group.AwaitLeader(Timeout, cancellationToken);
        var victim = isLeader ? leader : group.Servers.First(member => member != leader);
        await using var store = new GranaryClient(group.Servers.First(member => member != victim).Address);
        await Ping(store, "warm-up", cancellationToken);

        // The runtime finishes compiling, and the checkpoints are stored.
        await Task.Delay(TimeSpan.FromSeconds(6), cancellationToken);
        var before = await Ping(store, "before", cancellationToken);
        Signals.Send(victim.ProcessId, isKill ? Signals.Kill : Signals.StandStill);
        var after = await Ping(store, "after", cancellationToken);
        return after.Select(grain => (before[grain.Key].Member != victim.MemberName, grain.Value.Seconds));
    }

    private static async Task<Dictionary<string, (string Member, double Seconds)>> Ping(
        GranaryClient store, string value, CancellationToken cancellationToken)
    {
        var clock = Stopwatch.StartNew();
        var prefix = $"echo/{value}/";
        var echoes = new Dictionary<string, (string, double)>();
        await store.PutAsync("ping", value, cancellationToken: cancellationToken);
        while (echoes.Count < Grains)
        {
            if (clock.Elapsed > Timeout)
            {
                throw new TimeoutException($"Only {echoes.Count} of {Grains} grains have received the event.");
            }

            await Task.Delay(PollInterval, cancellationToken);
            foreach (var echo in (await store.RangeAsync(KeyRange.Prefix(prefix), cancellationToken: cancellationToken)).KeyValues)
            {
                echoes.TryAdd($"{echo.Key}"[prefix.Length..], ($"{echo.Value}", clock.Elapsed.TotalSeconds));
            }
        }

        return echoes;
    }

    /// <summary>Subscribes the grains at the first ping, when all members run, so that they spread over the silos.</summary>
    internal sealed class Starter(IGranaryClient store, IGrainFactory grains) : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            while (await store.GetAsync("ping", stoppingToken) is null)
            {
                await Task.Delay(PollInterval, stoppingToken);
            }

            // If every member called the grains, each would have their addresses in its cache, which hides the loss of the directory.
            var claim = await store.Txn().If(When.IsMissing("starter")).Then(Op.Put("starter", "")).CommitAsync(stoppingToken);
            if (claim.HasSucceeded)
            {
                await Task.WhenAll(Enumerable.Range(0, Grains).Select(i => grains.GetGrain<IEchoGrain>(i).Subscribe()));
            }
        }
    }
}
