using Granary.Client;
using Granary.TestSupport;
using Granary.Upgrade.Fixtures;

namespace Granary.Streams.Tests.Processes;

/// <summary>The subscriptions and checkpoints that a release has stored stay in effect.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class ReleasedSubscriptionsTests
{
    public static TheoryData<string> Releases =>
        [.. Fixture.All.Where(static fixture => fixture.Name == Fixture.Subscriptions).Select(static fixture => fixture.Release)];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(Releases))]
    public async Task Subscribers_resume_at_their_checkpoints(string release)
    {
        var fixture = new Fixture(release, Fixture.Subscriptions);
        await using var server = TestSupport.Server.NotStarted(Product.Granary, FixtureFlags.Embedded);
        fixture.ExtractTo(server.Home);
        server.Program = EntryPoint.Program;
        await server.StartAgain(Cancellation);
        await using var store = new GranaryClient(server.Address);

        await store.DeleteAsync("failing", cancellationToken: Cancellation);
        await SubscriptionsFixture.AwaitDelivery(store, SubscriptionsFixture.Pending[^1], Cancellation);

        foreach (var journal in SubscriptionsFixture.Grains.Select(static grain => $"journal/{grain}/"))
        {
            var entries = (await store.RangeAsync(KeyRange.Prefix(journal), cancellationToken: Cancellation)).KeyValues;
            var delivered = entries.OrderBy(static entry => entry.CreateRevision).Select(entry => $"{entry.Key}"[journal.Length..]);
            Assert.Equal(fixture.ExpectedContent(), delivered);

            // Without the checkpoint, these would have been delivered a second time.
            Assert.All(entries.Take(SubscriptionsFixture.Acknowledged.Length), static entry => Assert.Equal(1, entry.Version));
        }
    }
}
