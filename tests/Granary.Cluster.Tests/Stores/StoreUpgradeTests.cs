namespace Granary.Cluster.Tests.Stores;

/// <summary>A cluster of the last release has named stores, and is upgraded one member at a time.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory)]
public sealed class StoreUpgradeTests : StoreTest
{
    [Fact]
    public async Task A_held_upgrade_under_load_repairs_nothing_and_returns_and_a_complete_one_repairs()
    {
        var release = await Releases.Program(Releases.Last, Cancellation);
        NewGroup("--election-timeout=5000").Program = release;
        await Stores.Found(3, Cancellation);

        // This leaves one store without its third replica.
        await Admin.StoreDrainAsync(new() { Member = Members[2].MemberName }, Call);
        await Create("short");
        await Admin.StoreDrainAsync(new() { Member = Members[2].MemberName, Undo = true }, Call);
        await Create("loaded");
        var puts = 0;

        await RestartAll(program: null, "--hold-upgrade");
        var held = await Stores.AwaitReady("short", Cancellation);
        Assert.Contains("repair needs cluster version 5", held.Condition.NextStep, StringComparison.Ordinal);
        await Create("added");
        await Write("added", Members[0], "key", "kept");
        await RestartAll(release);
        Assert.Equal(2, (await Stores.AwaitReady("short", Cancellation)).Replicas.Count);
        Assert.Equal("kept", await Read("added", Members[1], "key"));

        await RestartAll(program: null);
        await Stores.Await("short", static store => store is { Condition.ServingReplicas: 3, Condition.Warnings: [] }, Cancellation);
        Assert.Equal(puts + 2, await Write("loaded", Members[0], "last", ""));

        async Task RestartAll(string? program, params string[] flags)
        {
            foreach (var member in Members)
            {
                var writer = new StoreWriter(Stores.Connect("loaded", AnyBut(Stores.Group, member)), TimeSpan.FromMilliseconds(10));
                Assert.Equal(0, await member.Stop(Cancellation));
                member.Program = program;
                member.Variables["GRANARY_ZONE"] = Stores.ZoneOf(member);
                member.Flags.Remove("--hold-upgrade");
                Array.ForEach(flags, member.Flags.Add);
                await member.StartAgain(Cancellation);
                await Stores.AwaitReady("loaded", Cancellation);
                puts += await writer.Stop();
            }
        }
    }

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
