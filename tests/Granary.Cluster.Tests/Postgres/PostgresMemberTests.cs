using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>Members that are added before they are started, and learners, which replicate but never become the leader.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Postgres)]
public sealed class PostgresMemberTests : PostgresTest
{
    [Fact]
    [Needs(Need.Etcd)]
    public async Task An_added_member_is_the_process_that_starts_with_its_URL()
    {
        var first = await Leader();
        var second = NotStarted(null);
        Assert.Contains(
            "added to cluster",
            (await Tool.Etcdctl(first, Cancellation, "member", "add", "second", $"--peer-urls={second.PeerAddress}")).Output,
            StringComparison.Ordinal);
        var added = Assert.Single(await Members(first), static member => member.Name.Length == 0);
        Assert.Equal(([second.PeerAddress], 0, false), (added.PeerURLs, added.ClientURLs.Count, added.IsLearner));
        await IsRefused(
            EtcdErrors.PeerUrlExists,
            Cluster(first).MemberAddAsync(new MemberAddRequest { PeerURLs = { second.PeerAddress } }, cancellationToken: Cancellation));
        await IsRefused(
            EtcdErrors.PeerUrlExists,
            Cluster(first).MemberUpdateAsync(
                new MemberUpdateRequest { ID = added.ID, PeerURLs = { first.PeerAddress } }, cancellationToken: Cancellation));

        await second.StartAgain(Cancellation);
        var started = (await Members(first)).Single(member => member.ID == added.ID);
        Assert.Equal((second.MemberName, second.Address), (started.Name, Assert.Single(started.ClientURLs)));
        Assert.Equal(2, (await Members(second)).Count);
        Assert.Equal(2, await Put(second, "a", "1"));

        // No server ever starts as this member, and it can still be removed.
        var never = (await Cluster(second).MemberAddAsync(
            new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" } }, cancellationToken: Cancellation)).Member;
        await Cluster(second).MemberRemoveAsync(new MemberRemoveRequest { ID = never.ID }, cancellationToken: Cancellation);
        Assert.Equal(2, (await Members(first)).Count);
    }

    [Fact]
    public async Task The_data_of_a_member_can_be_checked_and_no_other_engine_serves_it()
    {
        var server = await Leader();
        await Put(server, "a", "1");
        await server.Stop(Cancellation);
        var check = await Tool.Granary(Cancellation, "check", server.DataDirectory);
        Assert.Equal((0, ""), (check.ExitCode, check.Error));
        Assert.Contains("log: in PostgreSQL", check.Output, StringComparison.Ordinal);
        var refusal = await Server.NotStarted(Product.Granary, ["--data-dir", server.DataDirectory]).StartExpectingRefusal(Cancellation);
        Assert.Contains("serve it with --engine=postgres", refusal.Said, StringComparison.Ordinal);
    }

    [Fact]
    public async Task There_are_as_many_learners_as_the_flag_says()
    {
        var first = await Leader("--max-learners=2");
        for (var i = 1; i <= 2; i++)
        {
            await Cluster(first).MemberAddAsync(
                new MemberAddRequest { PeerURLs = { $"http://127.0.0.1:{i}" }, IsLearner = true }, cancellationToken: Cancellation);
        }

        await IsRefused(
            EtcdErrors.TooManyLearners,
            Cluster(first).MemberAddAsync(
                new MemberAddRequest { PeerURLs = { "http://127.0.0.1:3" }, IsLearner = true }, cancellationToken: Cancellation));
        await Cluster(first).MemberAddAsync(new MemberAddRequest { PeerURLs = { "http://127.0.0.1:3" } }, cancellationToken: Cancellation);
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_learner_serves_calls_that_need_no_leader_and_can_be_the_leader_only_after_its_promotion()
    {
        var first = await Leader();
        var learner = NotStarted(null);
        await Put(first, "a", "1");
        var added = (await Cluster(first).MemberAddAsync(
            new MemberAddRequest { PeerURLs = { learner.PeerAddress }, IsLearner = true }, cancellationToken: Cancellation)).Member;
        await IsRefused(
            EtcdErrors.TooManyLearners,
            Cluster(first).MemberAddAsync(
                new MemberAddRequest { PeerURLs = { "http://127.0.0.1:1" }, IsLearner = true }, cancellationToken: Cancellation));
        await IsRefused(
            EtcdErrors.LearnerNotReady,
            Cluster(first).MemberPromoteAsync(new MemberPromoteRequest { ID = added.ID }, cancellationToken: Cancellation));

        await learner.StartAgain(Cancellation);
        var leading = (await Members(first)).Single(member => member.ID != added.ID);
        var status = await Status(learner);
        Assert.Equal((true, leading.ID), (status.IsLearner, status.Leader));
        Assert.False((await Status(first)).IsLearner);
        Assert.Equal("1", (await Get(learner, "a", isSerializable: true))!.Value.ToStringUtf8());
        await IsRefused(EtcdErrors.NotSupportedForLearner, Get(learner, "a"));
        await IsRefused(EtcdErrors.NotSupportedForLearner, Put(learner, "a", "2"));
        await IsRefused(EtcdErrors.NotSupportedForLearner, Members(learner));
        using (var watch = new Watch.WatchClient(learner.Channel).Watch(cancellationToken: Cancellation))
        {
            await IsRefused(EtcdErrors.NotSupportedForLearner, watch.ResponseStream.MoveNext(Cancellation));
        }

        // etcdctl 3.5 balances between its endpoints, and retries on the other one only if it recognizes the learner's error.
        for (var i = 0; i < 20; i++)
        {
            var run = await Tool.Etcdctl(
                first, Cancellation, [$"--endpoints={learner.Endpoint}", .. i % 2 == 0 ? (string[])["get", "a"] : ["del", "missing"]]);
            Assert.True(run.ExitCode == 0, run.All);
        }

        var old = new KV.KVClient(learner.Channel)
            .PutAsync(new PutRequest(), new Metadata { { "client-api-version", "3.5" } }, cancellationToken: Cancellation);
        await IsRefused((StatusCode.Unavailable, EtcdErrors.NotSupportedForLearner.Item2), old);

        using var http = new HttpClient();
        using var readiness = await http.GetAsync(new Uri($"{learner.Address}/readyz"), Cancellation);
        Assert.Contains("[-]non_learner failed", await readiness.Content.ReadAsStringAsync(Cancellation), StringComparison.Ordinal);
        await IsRefused(
            EtcdErrors.BadLeaderTransferee,
            new Maintenance.MaintenanceClient(first.Channel)
                .MoveLeaderAsync(new MoveLeaderRequest { TargetID = added.ID }, cancellationToken: Cancellation));
        await IsRefused(
            EtcdErrors.NotEnoughStartedMembers,
            Cluster(first).MemberRemoveAsync(new MemberRemoveRequest { ID = leading.ID }, cancellationToken: Cancellation));

        // Only the learner is running when the leader dies. The next leader is a member that has yet to be started.
        await first.Kill(Cancellation);
        var third = await Follower();
        await Leads(third);
        Assert.Equal(2L, await Database.Execute("SELECT term FROM granary.leadership", Cancellation));

        // The learner may need a moment to find the new leader, and its promotion is rejected until it has caught up.
        await Eventually.Holds("it is promoted", () => TryPromote(third, added.ID), Generous, Cancellation);
        await IsRefused(
            EtcdErrors.MemberNotLearner,
            Cluster(third).MemberPromoteAsync(new MemberPromoteRequest { ID = added.ID }, cancellationToken: Cancellation));
        await Eventually.Holds("it serves as the others", async () => !(await Status(learner)).IsLearner, Generous, Cancellation);
        await third.Kill(Cancellation);
        await Leads(learner);
        Assert.Equal(3, await Put(learner, "a", "2"));
    }

    private static async Task<bool> TryPromote(Server server, ulong id)
    {
        try
        {
            await Cluster(server).MemberPromoteAsync(new MemberPromoteRequest { ID = id }, cancellationToken: Cancellation);
            return true;
        }
        catch (RpcException exception) when ((exception.StatusCode, exception.Status.Detail) == EtcdErrors.LearnerNotReady)
        {
            return false;
        }
    }

    private static Protos.Cluster.ClusterClient Cluster(Server server) => new(server.Channel);

    private static async Task<IReadOnlyList<Protos.Member>> Members(Server server) =>
        (await Cluster(server).MemberListAsync(new MemberListRequest { Linearizable = true }, cancellationToken: Cancellation)).Members;

    private static async Task<StatusResponse> Status(Server server) =>
        await new Maintenance.MaintenanceClient(server.Channel).StatusAsync(new StatusRequest(), cancellationToken: Cancellation);

    private static async Task IsRefused((StatusCode Code, string Text) error, Task call)
    {
        var status = (await Assert.ThrowsAsync<RpcException>(() => call)).Status;
        Assert.Equal(error, (status.StatusCode, status.Detail));
    }

    private static Task IsRefused<T>((StatusCode Code, string Text) error, AsyncUnaryCall<T> call) => IsRefused(error, call.ResponseAsync);

    /// <summary>etcd's error messages.</summary>
    private static class EtcdErrors
    {
        public static readonly (StatusCode, string) PeerUrlExists = (StatusCode.FailedPrecondition, "etcdserver: Peer URLs already exists");
        public static readonly (StatusCode, string) TooManyLearners = (StatusCode.FailedPrecondition, "etcdserver: too many learner members in cluster");
        public static readonly (StatusCode, string) LearnerNotReady =
            (StatusCode.FailedPrecondition, "etcdserver: can only promote a learner member which is in sync with leader");
        public static readonly (StatusCode, string) MemberNotLearner = (StatusCode.FailedPrecondition, "etcdserver: can only promote a learner member");
        public static readonly (StatusCode, string) NotSupportedForLearner = (StatusCode.FailedPrecondition, "etcdserver: rpc not supported for learner");
        public static readonly (StatusCode, string) BadLeaderTransferee = (StatusCode.FailedPrecondition, "etcdserver: bad leader transferee");
        public static readonly (StatusCode, string) NotEnoughStartedMembers =
            (StatusCode.Unknown, "etcdserver: re-configuration failed due to not enough started members");
    }
}
