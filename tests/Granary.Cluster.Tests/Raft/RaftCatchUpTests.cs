using System.Net.Http.Json;

namespace Granary.Cluster.Tests.Raft;

/// <summary>Members that the log no longer reaches, and witnesses.</summary>
public sealed class RaftCatchUpTests : RaftTest
{
    private const string SmallLog = "--raft-log-bytes=4MiB";

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_running_member_that_lags_beyond_the_trimmed_log_loads_a_snapshot_while_writes_continue()
    {
        var group = await Found(3, SmallLog);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var lagging = AnyBut(group, leader);
        var process = lagging.ProcessId;
        group.PeerWireOf(lagging).Set(TcpProxy.Wire.Cut);
        await WriteMebibytes(leader, "large", 24);
        await Eventually.Holds(
            "the log is trimmed",
            async () => await RaftGroup.Metric(leader, "granary_raft_log_bytes", Cancellation) < 8 << 20,
            Generous,
            Cancellation);
        using var http = new HttpClient();
        var lags = await http.GetFromJsonAsync<Dictionary<ulong, long>>($"{leader.Address}/console/lag", Cancellation);
        Assert.Equal(0, lags![(await StatusOf(leader)).Header.MemberId]);
        Assert.InRange(lags.GetValueOrDefault((await StatusOf(lagging)).Header.MemberId, long.MaxValue), 24, long.MaxValue);

        group.PeerWireOf(lagging).Set(TcpProxy.Wire.Whole);
        for (var i = 0; !lagging.Log.Contains("Loaded the snapshot", StringComparison.Ordinal); i++)
        {
            Assert.True(i < 200_000);
            await Write(leader, $"meanwhile{i}");
        }

        await AssertEqualReplicas(group.Servers);
        Assert.Contains("Receiving a snapshot", lagging.Log, StringComparison.Ordinal);
        Assert.Equal(process, lagging.ProcessId);

        // A snapshot starts the compaction worker, which has nothing to report.
        await Eventually.Holds(
            "the compaction worker has run",
            async () => await RaftGroup.Metric(lagging, "etcd_debugging_mvcc_db_compaction_last", Cancellation) > 0,
            Generous,
            Cancellation);
        await lagging.Stop(Cancellation);
        Assert.DoesNotContain("Compacted to", lagging.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_member_of_a_large_store_catches_up_from_the_disk_of_the_next_leader()
    {
        var group = await Found(5, SmallLog);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var lagging = AnyBut(group, leader);
        await WriteMebibytes(leader, "large", 150);
        await AssertEqualReplicas(group.Servers);
        await lagging.Kill(Cancellation);
        await WriteMebibytes(leader, "missed", 40);
        await leader.Kill(Cancellation);
        var next = await group.AwaitLeader(Generous, Cancellation);
        Task<double?> Retained() => RaftGroup.Metric(next, "granary_raft_retained_log_bytes", Cancellation);
        await Eventually.Holds("the log is on disk", async () => await Retained() > 30 << 20, Generous, Cancellation);

        await Task.WhenAll(lagging.StartAgain(Cancellation), leader.StartAgain(Cancellation));

        await AssertEqualReplicas(group.Servers);
        Assert.DoesNotContain("Receiving a snapshot", lagging.Log, StringComparison.Ordinal);
        await Eventually.Holds("the disk space is released", async () => await Retained() == 0, Generous, Cancellation);
    }

    [Theory]
    [InlineData(false, 64, 16)]
    [InlineData(true, 64, 16)]
    [InlineData(false, 160, 300)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task One_snapshot_suffices_although_many_times_the_log_is_written_during_its_transfer(
        bool isNewMember, int storeMebibytes, int writtenMebibytes)
    {
        var group = await Found(3, "--raft-log-bytes=200000");
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var lagging = isNewMember ? group.PrepareReadReplica() : AnyBut(group, leader);
        await lagging.Kill(Cancellation);
        await WriteMebibytes(leader, "large", storeMebibytes);
        var paused = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lagging.OnLogLine = line =>
        {
            if (!paused.Task.IsCompleted && line.Contains("Receiving a snapshot", StringComparison.Ordinal))
            {
                Signals.Send(lagging.ProcessId, Signals.StandStill);
                paused.SetResult();
            }
        };

        var starting = lagging.StartAgain(Cancellation);
        await paused.Task.WaitAsync(Generous, Cancellation);
        await WriteMebibytes(leader, "meanwhile", writtenMebibytes);
        Signals.Send(lagging.ProcessId, Signals.Continue);

        await starting;
        await AssertEqualReplicas(group.Servers);
        Assert.Equal(1, lagging.Log.Split("Loaded the snapshot").Length - 1);
    }

    [Fact]
    [Needs(Need.Etcd)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Across_a_snapshot_a_watch_resumes_from_history_or_is_canceled_as_compacted()
    {
        var group = await Found(3, SmallLog);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var lagging = AnyBut(group, leader);
        using var watch = await OpenWatch.Start(lagging, "a");

        var missed = await Miss(compacts: false);
        var live = await Write(lagging, "a");
        Assert.Equal([missed, live], await watch.RevisionsThrough(live));

        missed = await Miss(compacts: true);
        var canceled = await watch.Next();
        Assert.Equal((true, missed + 1, 0), (canceled.Canceled, canceled.CompactRevision, canceled.Events.Count));
        using var next = await OpenWatch.Start(lagging, "a");
        live = await Write(lagging, "a");
        Assert.Equal([live], await next.RevisionsThrough(live));
        Assert.Equal(2, lagging.Log.Split("Loaded the snapshot").Length - 1);

        await lagging.Kill(Cancellation);
        await lagging.StartAgain(Cancellation);
        await AssertEqualReplicas(group.Servers);

        async Task<long> Miss(bool compacts)
        {
            group.PeerWireOf(lagging).Set(TcpProxy.Wire.Cut);
            var revision = await Write(leader, "a");
            await WriteMebibytes(leader, "large", 24);
            if (compacts)
            {
                await Etcdctl(leader, "compaction", "--physical", $"{revision + 1}");
            }

            Task<double?> LogBytes() => RaftGroup.Metric(leader, "granary_raft_log_bytes", Cancellation);
            await Eventually.Holds("the log is trimmed", async () => await LogBytes() < 20 << 20, Generous, Cancellation);
            group.PeerWireOf(lagging).Set(TcpProxy.Wire.Whole);
            await Read(lagging, "a");
            return revision;
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_restarted_member_serves_the_snapshot_that_its_quorum_depends_on()
    {
        var group = await Found(3, SmallLog);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var lagging = AnyBut(group, leader);
        await lagging.Kill(Cancellation);
        await WriteMebibytes(leader, "large", 16);
        await Eventually.Holds(
            "the log is trimmed",
            async () => await RaftGroup.Metric(leader, "granary_raft_log_bytes", Cancellation) < 8 << 20,
            Generous,
            Cancellation);

        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        await Task.WhenAll(leader.StartAgain(Cancellation), lagging.StartAgain(Cancellation));
        await AssertEqualReplicas(leader, lagging);
        Assert.Contains("Loaded the snapshot", lagging.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_member_catches_up_over_a_link_that_needs_longer_than_the_election_timeout_for_one_entry()
    {
        var group = await Found(3);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var slow = AnyBut(group, leader);
        group.PeerWireOf(slow).Set(TcpProxy.Wire.Trickling);
        await WriteMebibytes(leader, "large", 1);
        await Eventually.Holds(
            "it has the value", async () => await Get(slow, "large0", isSerializable: true) is not null, 2 * Generous, Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_new_member_resumes_its_snapshot_after_a_cut()
    {
        var group = await Found(1, "--engine=raft", SmallLog);
        var source = group.Servers[0];
        await WriteMebibytes(source, "large", 160);
        var growing = group.Grow(Cancellation);
        await Eventually.Holds("there is a second member", () => Task.FromResult(group.Servers.Count == 2), Generous, Cancellation);
        var joiner = group.Servers[1];
        await Logs(joiner, "Receiving a snapshot");
        group.PeerWireOf(source).Set(TcpProxy.Wire.Cut);
        await Logs(joiner, "Cannot connect to member");
        group.PeerWireOf(source).Set(TcpProxy.Wire.Whole);

        await growing;
        Assert.Matches("Resumed the snapshot from member [0-9a-f]+ at chunk [1-9]", joiner.Log);
        await AssertEqualReplicas(group.Servers);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_member_rebuilds_a_deleted_store_and_refuses_a_deleted_journal()
    {
        var group = await Found(3, SmallLog);
        var member = group.Servers[0];
        await WriteMebibytes(member, "large", 8);
        await member.Stop(Cancellation);
        Directory.Delete(Path.Combine(member.DataDirectory, "store"), recursive: true);
        await member.StartAgain(Cancellation);
        await AssertEqualReplicas(group.Servers);

        await member.Stop(Cancellation);
        Directory.Delete(Path.Combine(member.DataDirectory, "raft", "journal"), recursive: true);
        await AssertRefused(member, "has lost its votes");
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_witness_that_alone_has_the_newest_entries_passes_them_on_and_resigns()
    {
        var group = NewGroup(SmallLog);
        var witness = group.Prepare(3)[2];
        witness.Flags.Add("--witness");
        await group.StartAll(Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var lagging = AnyBut(group, leader, witness);
        Assert.False(Directory.Exists(Path.Combine(witness.DataDirectory, "store")));
        Assert.Empty((await MembersOf(leader)).Single(member => member.Name == witness.MemberName).ClientURLs);
        Assert.Contains(
            "witness", (await Tool.Granary(Cancellation, "status", "--endpoint", leader.Endpoint)).Output, StringComparison.Ordinal);

        // More than a member with a replica would keep.
        await lagging.Kill(Cancellation);
        await WriteMebibytes(leader, "large", 10);
        await Write(leader, "newest", "1");
        await leader.Kill(Cancellation);
        await lagging.StartAgain(Cancellation);
        Assert.Equal("1", await Read(lagging, "newest"));
        Assert.Contains("Transferring the leadership", witness.Log, StringComparison.Ordinal);

        await leader.StartAgain(Cancellation);
        Assert.Equal(0, await witness.Stop(Cancellation));
        await AssertEqualReplicas(leader, lagging);
        witness.Flags.Remove("--witness");
        await AssertRefused(witness, "belongs to a witness");

        // The refused start has left nothing that keeps the witness out.
        witness.Flags.Add("--witness");
        await witness.StartAgain(Cancellation);
    }
}
