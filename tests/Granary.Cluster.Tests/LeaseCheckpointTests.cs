using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>With checkpoints, a new term continues the time of an abandoned lease, and never shortens a renewed one.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Etcd)]
public sealed class LeaseCheckpointTests : GroupTest
{
    private const string Flag = "--experimental-enable-lease-checkpoint";
    private const long TtlSeconds = 1000;

    // Both are in one slot, so one record has their checkpoints.
    private const long Abandoned = 4;
    private const long Renewed = 8;

    private static CallOptions Call => new(deadline: DateTime.UtcNow + Generous, cancellationToken: Cancellation);

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task An_abandoned_lease_expires_although_every_term_is_shorter_than_its_ttl(ClusterEngine engine)
    {
        const long ShortTtlSeconds = 12;
        var group = await StartThree(engine, Flag);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        await Grant(leader, Abandoned, ShortTtlSeconds);
        await Grant(leader, Renewed, TtlSeconds);
        for (var terms = 0; await Remaining(leader, Abandoned) is >= 0 and var left; terms++)
        {
            Assert.True(terms < ShortTtlSeconds, $"{left} s are left after {terms} terms.");
            await Eventually.Holds(
                "it ages", async () => await Remaining(leader, Abandoned) < Math.Max(0, left - 4), Generous, Cancellation);
            var renewedAt = await Renew(leader);
            var next = AnyBut(group, leader);
            await Etcdctl(leader, "move-leader", await IdOf(next));
            leader = next;
            await AssertNotShortened(leader, renewedAt);
        }
    }

    [Fact]
    public async Task Checkpoints_survive_a_crash_and_a_server_without_the_flag_clears_them()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, Flag);
        await GrantAndAwaitCheckpoint(server);
        await server.Kill(Cancellation);
        server.Flags.Remove(Flag);
        await server.StartAgain(Cancellation);
        var renewedAt = await Renew(server);
        await server.Kill(Cancellation);
        server.Flags.Add(Flag);
        await server.StartAgain(Cancellation);

        await AssertNotShortened(server, renewedAt);
        await AssertHasAged(server);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_snapshot_and_a_backup_restore_checkpoints(bool isBackup)
    {
        await using var source = Server.NotStarted(Product.Granary, Flag);
        var (backup, snapshot) = (Path.Combine(source.Home, "backup"), Path.Combine(source.Home, "snapshot.db"));
        source.Flags.Add($"--backup-url=file://{backup}");
        await source.StartAgain(Cancellation);
        await GrantAndAwaitCheckpoint(source);
        await Renew(source);
        await Etcdctl(source, "snapshot", "save", snapshot);
        await source.Stop(Cancellation);

        await using var restored = Server.NotStarted(Product.Granary, Flag);
        string[] command = isBackup ? ["backup", "restore", $"file://{backup}"] : ["snapshot", "restore", snapshot];
        var run = await Tool.Granary(Cancellation, [.. command, $"--data-dir={restored.DataDirectory}"]);
        Assert.True(run.ExitCode == 0, run.All);
        await restored.StartAgain(Cancellation);
        await AssertHasAged(restored);
    }

    [Fact]
    [Needs(Need.GitHistory)]
    public async Task A_cluster_writes_no_checkpoint_until_its_last_member_is_upgraded()
    {
        var release = await Releases.Program(Releases.BeforeVersion3, Cancellation);
        var group = Own(new RaftGroup(Product.Granary, "--election-timeout=3000") { Program = release });
        await group.Found(2, Cancellation);
        var (first, second) = (group.Servers[0], group.Servers[1]);
        await Grant(first, Renewed, TtlSeconds);
        await Upgrade(first);
        await MakeLeader(group, first);
        await Eventually.Holds("rounds have passed", async () => await Remaining(second, Renewed) < TtlSeconds - 5, Generous, Cancellation);
        await Renew(second);
        await AssertEqualReplicas(first, second);

        await Upgrade(second);
        await AwaitCheckpoint(second);
        await second.Stop(Cancellation);
        second.Program = release;
        second.Flags.Remove(Flag);
        await AssertRefused(second, "store format 7");

        static async Task Upgrade(Server server)
        {
            await server.Stop(Cancellation);
            server.Program = null;
            server.Flags.Add(Flag);
            await server.StartAgain(Cancellation);
            await Write(server, "upgraded");
        }
    }

    private static async Task GrantAndAwaitCheckpoint(Server server)
    {
        await Grant(server, Renewed, TtlSeconds);
        await Grant(server, Abandoned, TtlSeconds);
        await AwaitCheckpoint(server);
    }

    private static async Task AwaitCheckpoint(Server server)
    {
        await Eventually.Holds("the leases age", async () => await Remaining(server, Renewed) < TtlSeconds - 5, Generous, Cancellation);
        var index = (await StatusOf(server)).RaftIndex;
        await Eventually.Holds("a checkpoint is logged", async () => (await StatusOf(server)).RaftIndex > index, Generous, Cancellation);
    }

    private static async Task AssertHasAged(Server server)
    {
        var abandoned = await Remaining(server, Abandoned);
        Assert.InRange(await Remaining(server, Renewed) - abandoned, 3, TtlSeconds / 2);
    }

    private static async Task AssertNotShortened(Server server, long renewedAt)
    {
        var left = await Remaining(server, Renewed);
        Assert.InRange(left, (long)(TtlSeconds - TimeProvider.System.GetElapsedTime(renewedAt).TotalSeconds), TtlSeconds);
    }

    private static async Task Grant(Server server, long id, long ttlSeconds) =>
        await new Lease.LeaseClient(server.Channel).LeaseGrantAsync(new() { ID = id, TTL = ttlSeconds }, Call);

    private static async Task<long> Remaining(Server server, long id) =>
        (await new Lease.LeaseClient(server.Channel).LeaseTimeToLiveAsync(new() { ID = id }, Call)).TTL;

    /// <summary>Returns a timestamp from before the renewal.</summary>
    private static async Task<long> Renew(Server server)
    {
        var before = TimeProvider.System.GetTimestamp();
        await Etcdctl(server, "lease", "keep-alive", "--once", $"{Renewed:x}");
        return before;
    }
}
