using System.Net;
using Grpc.Core;

namespace Granary.Cluster.Tests.Raft;

/// <summary>Two full members and a witness, while one full member is down.</summary>
public sealed class WitnessTests : RaftTest
{
    private const string SmallWitnessLog = "--witness-log-bytes=64MiB";

    private readonly string _monitoring = $"http://127.0.0.1:{LoopbackPorts.Take()}";

    [Theory]
    [InlineData("--raft-log-bytes=1MiB", 12)]

    // More than a follower accepts without applying it, which it cannot do before the new leader's first entry is committed.
    [InlineData("--raft-log-bytes=256MiB", 540, Traits = [Tier.Name, Tier.Full])]
    [Trait(Tier.Name, Tier.Native)]
    public async Task Acknowledged_writes_survive_the_loss_of_the_only_running_full_member(string witnessFlag, int mebibytes)
    {
        var (_, leader, lagging, witness) = await Start(witnessFlag);
        await lagging.Kill(Cancellation);
        await WriteMebibytes(leader, "large", mebibytes);
        var revision = await Write(leader, "newest");
        await Task.WhenAll(leader.Kill(Cancellation), witness.Kill(Cancellation));

        await Task.WhenAll(lagging.StartAgain(Cancellation), witness.StartAgain(Cancellation));
        Assert.Equal(revision, (await Retried(() => Get(lagging, "newest")))!.ModRevision);
        Assert.Equal(1 << 20, (await Get(lagging, "large0"))!.Value.Length);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    [Needs(Need.Etcd)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_filling_log_warns_and_then_stops_writes_until_the_member_returns_or_is_removed(bool returns)
    {
        var (_, leader, lagging, _) = await Start(SmallWitnessLog);
        var (id, term) = (await IdOf(lagging), (await StatusOf(leader)).RaftTerm);
        await lagging.Kill(Cancellation);
        await WriteMebibytes(leader, "early", 40);

        var status = await Tool.Granary(Cancellation, "status", "--json", "--endpoints", leader.Endpoint);
        Assert.Equal(1, status.ExitCode);
        Assert.Contains("writes stop at 64 MiB", status.Output, StringComparison.Ordinal);
        await Responds("/health", HttpStatusCode.ServiceUnavailable);
        await Responds("/readyz", HttpStatusCode.OK);
        Assert.True(await RaftGroup.Metric(leader, "granary_raft_witness_log_bytes", Cancellation) >= 40 << 20);
        Assert.Equal(64 << 20, await RaftGroup.Metric(_monitoring, "granary_raft_witness_log_limit_bytes", Cancellation));

        var rejected = await Assert.ThrowsAsync<RpcException>(() => WriteMebibytes(leader, "late", 26));
        Assert.Equal(StatusCode.ResourceExhausted, rejected.StatusCode);
        Assert.NotNull(await Get(leader, "late20"));
        Assert.Equal(term, (await StatusOf(leader)).RaftTerm);

        await (returns ? lagging.StartAgain(Cancellation) : Etcdctl(leader, "member", "remove", id));
        await Eventually.Holds("the warning has ended", async () => (await StatusOf(leader)).Errors.Count == 0, Generous, Cancellation);
        await Write(leader, "after");
        await Responds("/health", HttpStatusCode.OK);
    }

    [Fact]
    [Needs(Need.GitHistory)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_full_witness_stops_acknowledging_a_leader_that_ignores_its_limit()
    {
        var (_, leader, lagging, _) = await Start(await Releases.Program(Releases.BeforeVersion3, Cancellation), [SmallWitnessLog]);
        var term = (await StatusOf(leader)).RaftTerm;
        await lagging.Kill(Cancellation);

        // The limit, and one record of the journal.
        await WriteMebibytes(leader, "large", 64 + 48);
        await Assert.ThrowsAsync<RpcException>(() => Put(leader, "beyond", "", deadline: TimeSpan.FromSeconds(5)));
        Assert.NotNull(await Get(leader, "large111"));
        Assert.Equal(term, (await StatusOf(leader)).RaftTerm);

        // A new leader can still start its term.
        await leader.Kill(Cancellation);
        leader.Program = null;
        await leader.StartAgain(Cancellation);
        Assert.NotNull(await Read(leader, "large111"));

        await lagging.StartAgain(Cancellation);
        await Eventually.Holds("the warning has ended", async () => (await StatusOf(leader)).Errors.Count == 0, Generous, Cancellation);
        await AssertEqualReplicas(leader, lagging);
    }

    [Fact]
    [Needs(Need.Etcd)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_learner_that_is_down_does_not_fill_the_log()
    {
        var (group, leader, _, _) = await Start(SmallWitnessLog);
        var learner = group.PrepareJoiner();
        await Etcdctl(leader, "member", "add", learner.MemberName, "--learner", $"--peer-urls={group.PeerUrlOf(learner)}");
        await learner.StartAgain(Cancellation);
        await learner.Kill(Cancellation);

        await WriteMebibytes(leader, "large", 80);
        await Eventually.Holds("the log is trimmed", async () => await WitnessLogBytes() <= 16 << 20, Generous, Cancellation);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Without_a_leader_a_witness_is_alive_but_neither_ready_nor_healthy()
    {
        var (_, leader, follower, witness) = await Start();
        await Responds("/health", HttpStatusCode.OK);
        await Responds("/v3/kv/range", HttpStatusCode.NotFound);
        await Task.WhenAll(leader.Kill(Cancellation), follower.Kill(Cancellation));

        await Responds("/readyz", HttpStatusCode.ServiceUnavailable);
        await Responds("/health", HttpStatusCode.ServiceUnavailable);
        await Responds("/livez", HttpStatusCode.OK);
        Assert.Equal(0, await RaftGroup.Metric(_monitoring, "etcd_server_has_leader", Cancellation));
        Assert.Equal(0, await witness.Stop(Cancellation));
    }

    private Task<Members> Start(params string[] witnessFlags) => Start(programOfFullMembers: null, witnessFlags);

    private async Task<Members> Start(string? programOfFullMembers, string[] witnessFlags)
    {
        var group = NewGroup();
        group.Program = programOfFullMembers;
        var witness = group.Prepare(3)[2];
        witness.Program = null;
        Array.ForEach(["--witness", $"--listen-metrics-urls={_monitoring}", .. witnessFlags], witness.Flags.Add);
        await group.StartAll(Cancellation);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        return new Members(group, leader, AnyBut(group, leader, witness), witness);
    }

    private Task<double?> WitnessLogBytes() => RaftGroup.Metric(_monitoring, "granary_raft_log_bytes", Cancellation);

    private async Task Responds(string path, HttpStatusCode status)
    {
        using var http = new HttpClient();
        await Eventually.Holds(
            $"{path} is {status}",
            async () => (await http.GetAsync(_monitoring + path, Cancellation)).StatusCode == status,
            Generous,
            Cancellation);
    }

    private sealed record Members(RaftGroup Group, Server Leader, Server Follower, Server Witness);
}
