namespace Granary.Api.Tests.CommitProtocol;

/// <summary>Simulates the commit protocol on one thread, with virtual time and a scripted log and network.</summary>
public sealed class CommitProtocolTests
{
    private const string SeedVariable = "GRANARY_COMMIT_SEED";

    [Fact]
    public void Every_write_takes_effect_at_most_once_and_has_the_response_of_the_model()
    {
        var first = Seeds.Next(SeedVariable);
        var count = Tier.Count(quick: 2000, full: 30_000, "GRANARY_COMMIT_HISTORIES");
        var coverage = new Coverage();
        for (var seed = first; seed < first + count; seed++)
        {
            TestContext.Current.CancellationToken.ThrowIfCancellationRequested();
            if (CommitHistory.Run(seed, coverage, trace: null) is { } violation)
            {
                Assert.Fail($"{SeedVariable}={seed} (history {seed - first + 1}): {violation}\n{TraceOf(seed)}");
            }
        }

        TestContext.Current.TestOutputHelper!.WriteLine($"{count} histories: {coverage}");
        Assert.Empty(coverage.Missed);
    }

    [Fact]
    public void A_seed_replays_the_same_history()
    {
        var first = Seeds.Next(SeedVariable);
        var seeds = Enumerable.Range(first, Tier.Count(quick: 50, full: 1000)).ToList();
        var traces = seeds.ConvertAll(TraceOf);

        Assert.All(seeds, seed => Assert.Equal(traces[seed - first], TraceOf(seed)));
        Assert.Distinct(traces);
    }

    private static string TraceOf(int seed)
    {
        List<string> trace = [];
        var violation = CommitHistory.Run(seed, new Coverage(), trace);
        return string.Join('\n', [.. trace, violation ?? "no violation"]);
    }
}
