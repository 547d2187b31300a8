namespace Granary.Samples.Tests;

[Trait(Tier.Name, Tier.Full)]
public sealed class LeaderElectionTests : SampleTest
{
    private const string Leading = "is the leader, with fencing revision ";

    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task Another_instance_becomes_the_leader_after_the_first_was_stopped_or_killed(Product product)
    {
        await using var server = await Server.Start(product, Cancellation);
        await using var client = new GranaryClient(server.Address);
        await using var first = Sample.Start("LeaderElection", server);
        await Leads(first);
        await using var second = Sample.Start("LeaderElection", server);
        await WaitsBehind(first, second);
        await first.Stop(Cancellation);
        await Leads(second);
        await using var third = Sample.Start("LeaderElection", server);
        await WaitsBehind(second, third);
        await second.Kill(Cancellation);
        await Leads(third);
        await third.Stop(Cancellation);
        Assert.Equal([1, 1, 1], new[] { first, second, third }.Select(static one => Revisions(one).Distinct().Count()));
        Assert.True(Revisions(first)[0] < Revisions(second)[0] && Revisions(second)[0] < Revisions(third)[0]);

        // The new process is a candidate, and the current leader continues.
        async Task WaitsBehind(Sample leader, Sample candidate)
        {
            await Eventually.Holds(
                "there are two",
                async () => (await client.RangeAsync(KeyRange.Prefix("samples/leader/"), cancellationToken: Cancellation)).Count == 2,
                Extended,
                Cancellation);
            var before = Revisions(leader).Count;
            await Eventually.Holds(
                "the first continues", () => Task.FromResult(Revisions(leader).Count > before + 1), Extended, Cancellation);
            Assert.Empty(Revisions(candidate));
        }
    }

    private static Task Leads(Sample sample) =>
        Eventually.Holds("it leads", () => Task.FromResult(Revisions(sample).Count > 0), Extended, Cancellation);

    // The fencing token that the sample logs each time that it becomes the leader.
    private static List<long> Revisions(Sample sample) =>
        [.. sample.Lines.Where(static line => line.Contains(Leading, StringComparison.Ordinal)).Select(static line => long.Parse(line.Split(Leading)[1]))];
}
