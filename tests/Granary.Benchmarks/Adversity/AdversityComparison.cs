using Granary.Benchmarks.Comparisons;
using Granary.Benchmarks.Reports;
using Granary.TestSupport;

namespace Granary.Benchmarks.Adversity;

/// <summary>Puts three members of etcd and of Granary through each scenario, and reports what clients of the healthy members see.</summary>
internal sealed class AdversityComparison(int rounds, string only, Report report)
{
    private static readonly TimeSpan Recovery = TimeSpan.FromSeconds(60);

    private readonly Dictionary<(Product, Scenario), List<Outcome>> _outcomes = [];

    public async Task Run(CancellationToken cancellationToken)
    {
        var scenarios = Scenario.All.Where(scenario => only.Split(',').Any(scenario.Name.Contains)).ToList();
        if (scenarios.Count == 0)
        {
            throw new ArgumentException($"--only must be part of one of: {string.Join("; ", Scenario.All.Select(static one => one.Name))}");
        }

        // The scenarios with clusters of their own come last, because deleting their files keeps the disk busy for a while.
        foreach (var phase in scenarios.GroupBy(static scenario => scenario.OwnClusterFlags))
        {
            await Measure(Product.Etcd, [.. phase], cancellationToken);
            await Measure(Product.Granary, [.. phase], cancellationToken);
        }

        Table($"Longest pause in ms, median of {rounds} rounds", static all => Median.Of(all, static one => one.Pause.TotalMilliseconds));
        Table("Failed calls", static all => all.Sum(static one => one.Failures));
        Table("Closed watches", static all => all.Sum(static one => one.ClosedWatches));

        void Table(string title, Func<List<Outcome>, double> figure)
        {
            var table = report.Table(title);
            scenarios.ForEach(one => table.Row(
                one.Name, "F0", Better.Less, figure(_outcomes[(Product.Etcd, one)]), figure(_outcomes[(Product.Granary, one)])));
        }
    }

    private static async Task<Outcome> Measure(RaftGroup group, Scenario scenario, CancellationToken cancellationToken)
    {
        await WithLoad([.. group.Servers.Select(static one => new SteadyLoad(one))], static () => Task.CompletedTask, cancellationToken);
        var leader = await group.AwaitLeader(Recovery, cancellationToken);
        var victim = scenario.HitsLeader ? leader : group.Servers.First(server => server != leader);
        var run = new Scenario.Context(group, leader, victim, cancellationToken);
        var loads = scenario.HitsAll ? [new(group.Servers)] : run.Others.ConvertAll(static server => new SteadyLoad(server));
        return await WithLoad(loads, () => scenario.Inject(run), cancellationToken);
    }

    // The servers respond before the fault starts, and again after it.
    private static async Task<Outcome> WithLoad(List<SteadyLoad> loads, Func<Task> fault, CancellationToken cancellationToken)
    {
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var running = Task.WhenAll(loads.Select(load => load.Run(ending.Token)));
        try
        {
            await AllRespond();
            await fault();
            await AllRespond();
        }
        finally
        {
            await ending.CancelAsync();
            await running;
        }

        return new Outcome(loads.Max(one => one.LongestPause), loads.Sum(one => one.Failures), loads.Count(one => one.WasWatchClosed));

        Task AllRespond() => Task.WhenAll(loads.Select(load =>
        {
            var needed = load.Responses + 30;
            return Eventually.Holds("puts succeed", () => Task.FromResult(load.Responses > needed), Recovery, cancellationToken);
        }));
    }

    private async Task Measure(Product product, List<Scenario> scenarios, CancellationToken cancellationToken)
    {
        await using var group = new RaftGroup(product) { HasWires = true };
        if (scenarios[0].OwnClusterFlags is null)
        {
            await group.Found(3, cancellationToken);
        }

        scenarios.ForEach(scenario => _outcomes[(product, scenario)] = []);
        foreach (var scenario in Enumerable.Repeat(scenarios, rounds).SelectMany(static round => round))
        {
            await using var own = scenario.OwnClusterFlags is { } flags ? new RaftGroup(product, flags) : null;
            if (own is not null)
            {
                own.Program = scenario.StartsWithLastRelease ? await Releases.Program(Releases.Last, cancellationToken) : null;
                await own.Found(3, cancellationToken);
            }

            var outcome = await Measure(own ?? group, scenario, cancellationToken);
            _outcomes[(product, scenario)].Add(outcome);
            Console.Error.WriteLine($"{product}, {scenario.Name}: {outcome}");
        }
    }

    private sealed record Outcome(TimeSpan Pause, int Failures, int ClosedWatches);
}
