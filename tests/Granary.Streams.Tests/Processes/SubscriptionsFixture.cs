using Granary.Client;
using Granary.TestSupport;
using Granary.Upgrade.Fixtures;

namespace Granary.Streams.Tests.Processes;

/// <summary>
/// The data directory of a release that hosted <see cref="JournalGrain"/>: an implicit and three explicit subscriptions, with checkpoints
/// after the events that they have acknowledged, and further events on which their handlers were failing.
/// </summary>
internal static class SubscriptionsFixture
{
    public const string Prefix = "events/implicit/";

    public static readonly string[] Grains = ["implicit", "explicit-0", "explicit-1", "explicit-2"];
    public static readonly string[] Acknowledged = [Prefix + "0", Prefix + "1"];
    public static readonly string[] Pending = [Prefix + "2", Prefix + "3"];

    /// <param name="commit">The release, whose other fixtures exist already.</param>
    /// <param name="program">That release's build of this test suite.</param>
    public static async Task<int> Write(string commit, string program)
    {
        using var deadline = new CancellationTokenSource(TimeSpan.FromMinutes(5));
        var stop = deadline.Token;
        await using var server = TestSupport.Server.NotStarted(Product.Granary);
        server.Program = program;
        await server.StartAgain(stop);
        await using var store = new GranaryClient(server.Address);
        await JournalClient.Subscribe(server.Address, Grains[1..], Prefix);
        await PutAll(Acknowledged);
        await AwaitDelivery(store, Acknowledged[^1], stop);
        await store.PutAsync("failing", "", cancellationToken: stop);
        await PutAll(Pending);

        // A clean stop writes the checkpoints.
        await server.Stop(stop);
        var release = Fixture.All.First(fixture => fixture.Release.EndsWith(commit, StringComparison.Ordinal)).Release;
        new Fixture(release, Fixture.Subscriptions).Save(server.Home, content: [.. Acknowledged, .. Pending]);
        Console.WriteLine($"wrote {release}/{Fixture.Subscriptions}");
        return 0;

        async Task PutAll(string[] keys)
        {
            foreach (var key in keys)
            {
                await store.PutAsync(key, "", cancellationToken: stop);
            }
        }
    }

    public static async Task AwaitDelivery(GranaryClient store, string key, CancellationToken stop)
    {
        foreach (var entry in Grains.Select(grain => $"journal/{grain}/{key}"))
        {
            await Eventually.Holds(entry, async () => await store.GetAsync(entry, stop) is not null, Extended, stop);
        }
    }
}
