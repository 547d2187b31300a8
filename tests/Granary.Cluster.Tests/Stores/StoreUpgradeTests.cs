namespace Granary.Cluster.Tests.Stores;

/// <summary>A cluster of a release has named stores, and is upgraded one member at a time.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory)]
public sealed class StoreUpgradeTests : StoreTest
{
    [Fact]
    public async Task A_held_upgrade_under_load_repairs_nothing_and_returns_and_a_complete_one_repairs()
    {
        var release = await Releases.Program(Releases.BeforeVersion5, Cancellation);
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
    public async Task The_settings_that_an_earlier_release_would_ignore_are_refused_until_the_upgrade_is_complete()
    {
        NewGroup().Program = await Releases.Program(Releases.BeforeVersion5, Cancellation);
        await Stores.Found(1, Cancellation);
        await Create("a");
        var member = Members[0];
        var authority = new Authority(member.Home, "ca");
        string[] settings =
            ["--max-rate=5", "--max-byte-rate=5MB", "--advertise-client-urls=http://a:1", $"--trusted-ca-file={authority.CertificateFile}"];
        await AssertAll(exitCode: 1, "upgrade every member", "set", "a");

        member.Program = null;
        member.Flags.Add($"--listen-client-urls={member.Address},https://127.0.0.1:{LoopbackPorts.Take()}");
        member.Flags.Add("--auto-tls");
        member.Flags.Add("--hold-upgrade");
        await Restart();
        await AssertAll(exitCode: 1, "need cluster version 5", "set", "a");
        await AssertAll(exitCode: 1, "need cluster version 5", "create", "b", $"--port={Stores.PortOf("b")}");

        member.Flags.Remove("--hold-upgrade");
        await Restart();
        await Eventually.Holds(
            "the version rises", async () => (await Admin.StoreListAsync(new(), Call)).ClusterVersion >= 5, Generous, Cancellation);
        await AssertAll(exitCode: 0, "", "set", "a");

        async Task Restart()
        {
            await member.Stop(Cancellation);
            await member.StartAgain(Cancellation);
        }

        async Task AssertAll(int exitCode, string error, params string[] command)
        {
            foreach (var setting in settings)
            {
                var run = await Tool.Granary(Cancellation, ["store", .. command, setting, $"--endpoints={member.Address}"]);
                Assert.True(run.ExitCode == exitCode && run.Error.Contains(error, StringComparison.Ordinal), $"{setting}: {run.All}");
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
