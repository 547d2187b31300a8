using System.Text.Json;

namespace Granary.Cluster.Tests;

/// <summary>Ranges, usage and limits through the command line, on real processes.</summary>
[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Etcd)]
public sealed class KeyspaceAdminTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Ranges_and_limits_survive_a_kill_and_limits_survive_a_snapshot()
    {
        await using var server = Server.NotStarted(Product.Granary);
        var audit = Path.Combine(server.Home, "audit.log");
        server.Flags.Add($"--audit-log={audit}");
        await server.StartAgain(Cancellation);
        await Tool.Etcdctl(server, Cancellation, "put", "a/[red]1", "v");
        await Run(server, "ranges", "split", @"m\xff");
        await Run(server, "limit", "set", "--prefix", "a/", "--max-keys", "1", "--max-bytes", "1MB");
        await server.Kill(Cancellation);
        Assert.Matches(@"RangeSplit.*\n.*LimitSet.*""prefix"":""a/""", await File.ReadAllTextAsync(audit, Cancellation));
        await server.StartAgain(Cancellation);
        Assert.Matches(@"m\\xff .*pinned", await Run(server, "ranges", "list"));
        Assert.Matches(@"a/ .* 1 .* 9 B", await Run(server, "top"));
        await AssertQuotaIsFull(server);
        Assert.Matches(@"prefix ""a/"" .* 1 .* 9 B .* 1.0 MB", await Run(server, "limit", "list"));

        var snapshot = Path.Combine(server.Home, "snapshot.db");
        Assert.Equal(0, (await Tool.Etcdctl(server, Cancellation, "snapshot", "save", snapshot)).ExitCode);
        var etcdutl = await Tool.Etcdutl(Cancellation, "snapshot", "restore", snapshot, "--data-dir", Path.Combine(server.Home, "etcd"));
        Assert.Equal(0, etcdutl.ExitCode);
        await using var restored = Server.NotStarted(Product.Granary);
        Assert.Equal(0, (await Tool.Granary(Cancellation, "snapshot", "restore", snapshot, "--data-dir", restored.DataDirectory)).ExitCode);
        await restored.StartAgain(Cancellation);
        await AssertQuotaIsFull(restored);
        await Run(restored, "limit", "remove", "--prefix", "a/");
        Assert.Equal(0, (await Tool.Etcdctl(restored, Cancellation, "put", "a/2", "v")).ExitCode);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_follower_changes_them_and_reports_all_members_and_the_next_leader_enforces_them(ClusterEngine engine)
    {
        await using var group = await MemberGroup.Start(Product.Granary, engine, 3, Cancellation);
        var leader = await group.AwaitLeader(Extended, Cancellation);
        var follower = group.Servers.First(server => server != leader);
        await Eventually.Holds(
            "the cluster version allows a split",
            async () => (await Tool.Granary(Cancellation, "ranges", "split", "m", "--endpoints", follower.Endpoint)).ExitCode == 0,
            Extended,
            Cancellation);
        await Run(follower, "limit", "set", "--prefix", "a/", "--max-keys", "1");
        await Eventually.Holds(
            "the leader's requests are reported",
            async () =>
            {
                await Tool.Etcdctl(leader, Cancellation, "put", "a/1", "v");
                return JsonElement.Parse(await Run(follower, "top", "a/", "--json")).GetProperty("total").GetProperty("writes_per_second").GetDouble() > 0;
            },
            Extended,
            Cancellation);

        await leader.Kill(Cancellation);
        await AssertQuotaIsFull(follower);
        Assert.Equal(2, JsonElement.Parse(await Run(follower, "ranges", "list", "--json")).GetProperty("ranges").GetArrayLength());
    }

    private static Task AssertQuotaIsFull(Server server) => Eventually.Holds(
        "the quota rejects a put",
        async () =>
        {
            var put = await Tool.Etcdctl(server, Cancellation, "put", "a/2", "v");
            Assert.NotEqual(0, put.ExitCode);
            return put.All.Contains("quota exceeded", StringComparison.Ordinal);
        },
        Extended,
        Cancellation);

    private static async Task<string> Run(Server server, params string[] arguments)
    {
        var run = await Tool.Granary(Cancellation, [.. arguments, "--endpoints", server.Endpoint]);
        Assert.True(run.ExitCode == 0, run.All);
        return run.Output;
    }
}
