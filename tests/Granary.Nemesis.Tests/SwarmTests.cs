using System.Collections.Concurrent;
using System.Globalization;
using System.Text.RegularExpressions;
using Granary.Nemesis.Tests.Scenarios;

namespace Granary.Nemesis.Tests;

/// <summary>The guarantees hold in the scenarios that seeds draw.</summary>
[Needs(Need.Linker, Need.Linux, Need.Mounts, Need.Postgres)]
public sealed class SwarmTests
{
    /// <summary><see cref="ScenarioTests"/> states what these cover together.</summary>
    internal static readonly int[] FixedSeeds = [2998, 67, 1305, 1233];

    private const string SeedVariable = "GRANARY_NEMESIS_SEED";
    private const int MaxFurtherScenarios = 10;
    private const int ShownViolations = 12;
    private const int ShownCharacters = 400;

    private readonly ConcurrentDictionary<RarePath, int> _reached = new();
    private readonly ConcurrentQueue<string> _failures = new();
    private readonly ITestOutputHelper _output = TestContext.Current.TestOutputHelper!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static string Pattern => Environment.GetEnvironmentVariable("GRANARY_NEMESIS_MATCH") ?? "";

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.GitHistory, Need.LoopDevices, WhenSet = SeedVariable)]
    public async Task The_guarantees_hold_in_fixed_scenarios()
    {
        await RunAll((GivenSeeds() ?? FixedSeeds).Select(Swarm.Draw));
        Assert.True(_failures.IsEmpty, string.Join('\n', _failures));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.GitHistory, Need.LoopDevices)]
    public async Task The_guarantees_hold_in_new_scenarios_that_reach_the_rare_paths()
    {
        var count = Tier.Count(quick: 16, full: 16, "GRANARY_NEMESIS_SCENARIOS");
        var scenarios = Enumerable.Range(Seeds.Next(), 1_000_000).Select(Swarm.Draw).Where(IsSelected);
        await RunAll(scenarios.Take(count));
        Assert.True(_failures.IsEmpty, string.Join('\n', _failures));

        // A selection may rule a path out. Otherwise the run continues with the scenarios that are likely to reach the missing ones.
        if (Pattern.Length == 0)
        {
            var further = scenarios.Skip(count).TakeWhile(_ => Missing().Any());
            await RunAll(further.Where(one => Missing().Any(path => RarePaths.IsLikely(path, one))).Take(MaxFurtherScenarios));
            _output.WriteLine($"scenarios that reached each path: {string.Join(", ", _reached)}");
            Assert.True(_failures.IsEmpty, string.Join('\n', _failures));
            Assert.Empty(Missing());
        }

        IEnumerable<RarePath> Missing() => Enum.GetValues<RarePath>().Except(_reached.Keys);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.LoopDevices)]
    public async Task The_guarantees_hold_in_three_named_stores()
    {
        var count = Tier.Count(quick: 3, full: 3, "GRANARY_NEMESIS_STORE_SCENARIOS");
        var drawn = Enumerable.Range(Seeds.Next(), 1_000_000).Select(Swarm.DrawWithStores).Where(IsSelected).Take(count);
        await RunAll(GivenSeeds()?.Select(Swarm.DrawWithStores) ?? drawn, defaultJobs: 1);
        Assert.True(_failures.IsEmpty, string.Join('\n', _failures));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_guarantees_hold_with_a_revision_larger_than_the_heap()
    {
        await RunAll((GivenSeeds() ?? [Seeds.Next()]).Select(Swarm.DrawWithHugeRevision), defaultJobs: 1);
        Assert.True(_failures.IsEmpty, string.Join('\n', _failures));
    }

    private static bool IsSelected(Scenario scenario) => Regex.IsMatch($"{scenario}", Pattern);

    private static IEnumerable<int>? GivenSeeds() => Environment.GetEnvironmentVariable(SeedVariable) is { Length: > 0 } given
        ? given.Split(',').Select(static seed => int.Parse(seed, CultureInfo.InvariantCulture))
        : null;

    // Five replicas of steady overwrites saturate two CPUs. With a second scenario, members lag and lose leadership without a fault.
    private static bool NeedsWholeMachine(Scenario scenario) =>
        scenario.Has(Feature.SteadyOverwrites) && scenario.FullVoters + scenario.ReadReplicas >= 5;

    private async Task RunAll(IEnumerable<Scenario> scenarios, int defaultJobs = 2)
    {
        var jobs = Tier.Count(quick: defaultJobs, full: defaultJobs, "GRANARY_NEMESIS_JOBS");
        var options = new ParallelOptions { MaxDegreeOfParallelism = jobs, CancellationToken = Cancellation };
        var deferred = new ConcurrentQueue<Scenario>();

        // Two smaller scenarios with steady overwrites saturate the CPUs too.
        using var overwriting = new SemaphoreSlim(1);
        await Parallel.ForEachAsync(scenarios, options, async (scenario, token) =>
        {
            var overwrites = scenario.Has(Feature.SteadyOverwrites);
            if (NeedsWholeMachine(scenario) || (overwrites && !await overwriting.WaitAsync(TimeSpan.Zero, token)))
            {
                deferred.Enqueue(scenario);
                return;
            }

            await Run(scenario, token);
            if (overwrites)
            {
                overwriting.Release();
            }
        });

        foreach (var scenario in deferred)
        {
            await Run(scenario, Cancellation);
        }
    }

    private async ValueTask Run(Scenario scenario, CancellationToken cancellationToken)
    {
        _output.WriteLine($"{scenario}");
        var run = new NemesisRun(scenario, cancellationToken);
        await run.Run();
        var violations = run.Journal.Violations;
        _output.WriteLine($"seed {scenario.Seed}: {violations.Count} violations; {run.Statistics}");
        run.Reached.ToList().ForEach(path => _reached.AddOrUpdate(path, 1, static (_, count) => count + 1));
        var reports = Directory.CreateDirectory(Path.Combine(Repository.Root, "artifacts", "nemesis"));
        var (prefix, filter) = scenario.HasStores ? ("stores-", " --filter-method '*three_named_stores'")
            : scenario.HasHugeRevision ? ("huge-", " --filter-method '*larger_than_the_heap'")
            : ("", "");
        var report = Path.Combine(reports.FullName, $"{prefix}{scenario.Seed}.log");
        await File.WriteAllLinesAsync(report, [$"{scenario}", .. run.Journal.Entries, .. violations, run.Logs], cancellationToken);
        if (violations.Count == 0)
        {
            return;
        }

        string[] lines =
        [
            $"{scenario}",
            .. violations.Take(ShownViolations).Select(static one => one[..Math.Min(one.Length, ShownCharacters)]),
            $"{violations.Count} violations; {report} has all, and the members' logs.",
            $"To repeat the scenario: {SeedVariable}={scenario.Seed} tests/run --native --only Nemesis{filter}",
        ];
        _failures.Enqueue(string.Join("\n  ", lines));
    }
}
