namespace Granary.Cluster.Tests.Stores;

/// <summary>A cluster of the last release has named stores, and is upgraded one member at a time.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory)]
public sealed class StoreUpgradeTests : StoreTest
{
    [Fact]
    public async Task Stores_are_replicated_relayed_and_moved_between_the_releases()
    {
        NewGroup().Program = await Releases.Program(Releases.Last, Cancellation);
        await Stores.Found(3, Cancellation);
        await Create("replicated");
        var host = Assert.Single(HostsOf(await Create("relayed", static request => request.Settings.Replicas = 1)));
        List<string> keys = [];
        await WriteAtEachMember();

        // The only replica moves from a new member to an old one, and then back.
        var others = Members.Where(member => member != host).ToList();
        await Upgrade(host);
        await MoveRelayed(host, others[0]);
        await Upgrade(others[1]);
        await MoveRelayed(others[0], host);
        await Upgrade(others[0]);

        foreach (var key in keys)
        {
            Assert.Equal($"replicated {key}", await Read("replicated", host, key));
            Assert.Equal($"relayed {key}", await Read("relayed", others[0], key));
        }

        async Task Upgrade(Server member)
        {
            Assert.Equal(0, await member.Stop(Cancellation));
            member.Program = null;
            await member.StartAgain(Cancellation);
            await WriteAtEachMember();
        }

        async Task MoveRelayed(Server from, Server to)
        {
            await Move("relayed", from, to);
            await Stores.Await("relayed", status => HostsOf(status).SequenceEqual([to]), Cancellation);
            await WriteAtEachMember();
        }

        async Task WriteAtEachMember()
        {
            await Stores.AwaitReady("replicated", Cancellation);
            await Stores.AwaitReady("relayed", Cancellation);
            foreach (var member in Members)
            {
                var key = $"key{keys.Count}";
                keys.Add(key);
                await Write("replicated", member, key, $"replicated {key}");
                await Write("relayed", member, key, $"relayed {key}");
            }
        }
    }
}
