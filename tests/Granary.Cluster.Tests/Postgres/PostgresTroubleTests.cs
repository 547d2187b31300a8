using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>
/// When the database is down, slow or unreachable, acknowledged writes stay, nothing is written twice, and no stale data is returned.
/// </summary>
[Needs(Need.Postgres)]
public sealed class PostgresTroubleTests : PostgresTest
{
    private const int Cuts = 20;

    // Prevents another member from taking over.
    private static readonly string[] Patient = ["--election-timeout=50000"];

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_database_that_is_killed_and_started_again_loses_nothing_and_needs_no_restart_of_ours()
    {
        // Long enough for a server on a busy machine to send a heartbeat again.
        const string flag = "--election-timeout=4000";
        var server = await Leader(flag);
        await Follower(flag);
        var before = await Put(server, "a", "1");
        var leases = new Lease.LeaseClient(server.Channel);
        var lease = await leases.LeaseGrantAsync(new LeaseGrantRequest { TTL = 5 }, cancellationToken: Cancellation);
        await Database.Kill(Cancellation);
        var waiting = Put(server, "a", "2");
        var start = Stopwatch.GetTimestamp();
        var late = await Assert.ThrowsAsync<RpcException>(() => Put(server, "b", "1"));
        Assert.Equal((StatusCode.Unavailable, "etcdserver: request timed out"), (late.StatusCode, late.Status.Detail));
        Assert.InRange(Stopwatch.GetElapsedTime(start), TimeSpan.FromSeconds(6), Generous);
        await Assert.ThrowsAsync<RpcException>(() => waiting);

        // Requests that need no leader are still served; the others are not.
        Assert.Equal("1", (await Get(server, "a", isSerializable: true))!.Value.ToStringUtf8());
        Assert.Equal("etcdserver: request timed out", (await Assert.ThrowsAsync<RpcException>(() => Get(server, "a"))).Status.Detail);

        // A call that requires a leader, or asks which member it is, learns immediately that there is none.
        var status = await new Maintenance.MaintenanceClient(server.Channel)
            .StatusAsync(new StatusRequest(), cancellationToken: Cancellation);
        Assert.Equal((0UL, "etcdserver: no leader"), (status.Leader, status.Errors[0]));
        Assert.Contains("RAFT NO LEADER", await PlainHttp.Get(server.Address + "/health", Cancellation), StringComparison.Ordinal);
        var refused = await Assert.ThrowsAsync<RpcException>(async () => await new KV.KVClient(server.Channel).PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8("d") },
            new Metadata { { "hasleader", "true" } },
            cancellationToken: Cancellation));
        Assert.Equal((StatusCode.Unavailable, "etcdserver: no leader"), (refused.StatusCode, refused.Status.Detail));

        await Database.StartAgain(Cancellation);
        await Leads(server);

        // The lease went unrenewed for longer than its TTL, because renewal was impossible.
        using (var renewal = leases.LeaseKeepAlive(cancellationToken: Cancellation))
        {
            await renewal.RequestStream.WriteAsync(new LeaseKeepAliveRequest { ID = lease.ID }, Cancellation);
            Assert.True(await renewal.ResponseStream.MoveNext(Cancellation));
            Assert.Equal(5, renewal.ResponseStream.Current.TTL);
        }

        // This write was in flight, as the other may have been before it. Each is applied at most once.
        var found = (await Get(server, "a"))!;
        Assert.True((found.Value.ToStringUtf8(), found.ModRevision - before) is ("1", 0) or ("2", 1 or 2), $"{found}");
        var after = await Put(server, "c", "1");
        Assert.InRange(after, before + 1, before + 3);

        // No member took over, although the leader sent no heartbeat for longer than its leader lease.
        Assert.True(server.IsRunning);
        Assert.Equal(1L, await Database.Execute("SELECT term FROM granary.leadership", Cancellation));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_idle_leader_whose_connections_close_remains_the_leader()
    {
        var server = await Leader(Patient);
        await Put(server, "a", "1");
        await Database.Execute("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'granary'", Cancellation);

        // By then the keep-alive has detected the broken idle connection, so the next statement fails differently.
        var ended = Stopwatch.GetTimestamp();
        await Eventually.Holds(
            "the keep-alive was sent",
            () => Task.FromResult(Stopwatch.GetElapsedTime(ended) > TimeSpan.FromSeconds(7)),
            Generous,
            Cancellation);
        Assert.Equal(3, await Put(server, "a", "2"));
    }

    [Fact]
    public async Task A_write_whose_response_is_lost_is_written_once()
    {
        await using var wire = TcpProxy.To(Database.Port);

        // Heartbeats are so rare that the response that is cut is the append's.
        var server = await Leader(wire.Port, [.. Patient, "--heartbeat-interval=10000"]);
        for (var i = 0; i < Cuts; i++)
        {
            wire.Set(TcpProxy.Wire.CutAtAnswer);
            var cuts = wire.AnswersCut;
            var write = Put(server, $"k{i}", "v");
            await Eventually.Holds("an answer was cut off", () => Task.FromResult(wire.AnswersCut > cuts), Generous, Cancellation);
            wire.Set(TcpProxy.Wire.Whole);
            Assert.Equal(i + 2, await write);
            Assert.Equal(1, (await Get(server, $"k{i}"))!.Version);
        }

        Assert.Equal(
            await Database.Execute("SELECT max(index) FROM granary.log", Cancellation),
            await Database.Execute("SELECT count(*) FROM granary.log", Cancellation));
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(TcpProxy.Wire.Silent)]
    [InlineData(TcpProxy.Wire.Cut)]
    public async Task A_leader_that_is_cut_off_from_the_database_is_replaced(TcpProxy.Wire how)
    {
        await using var wire = TcpProxy.To(Database.Port);
        var cutOff = await Leader(wire.Port);
        var other = await Follower();
        await Put(cutOff, "a", "old");
        wire.Set(how);
        await Leads(other);
        await Put(other, "a", "new");

        // The server keeps running, and reports that the outcome is unknown.
        Assert.Equal("etcdserver: request timed out", (await Assert.ThrowsAsync<RpcException>(() => Get(cutOff, "a"))).Status.Detail);
        Assert.Equal("old", (await Get(cutOff, "a", isSerializable: true))!.Value.ToStringUtf8());
        wire.Set(TcpProxy.Wire.Whole);
        await Eventually.Holds("it follows the other", async () => await Has(cutOff, "new"), Generous, Cancellation);
        await other.Kill(Cancellation);
        await Leads(cutOff);
        Assert.Equal("new", (await Get(cutOff, "a"))!.Value.ToStringUtf8());

        static async Task<bool> Has(Server server, string value)
        {
            try
            {
                return (await Get(server, "a"))!.Value.ToStringUtf8() == value;
            }
            catch (RpcException)
            {
                return false;
            }
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_database_alone_is_enough()
    {
        var first = await Leader();
        for (var i = 0; i < 100; i++)
        {
            await Put(first, $"k{i}", "v");
        }

        await first.Kill(Cancellation);
        var second = await Leader();
        Assert.Equal(100, (await new KV.KVClient(second.Channel).RangeAsync(
            new RangeRequest { Key = Google.Protobuf.ByteString.CopyFromUtf8("k"), RangeEnd = Google.Protobuf.ByteString.CopyFromUtf8("l"), CountOnly = true },
            cancellationToken: Cancellation)).Count);
        Assert.Equal(102, await Put(second, "more", "v"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Records_are_truncated_after_a_base_snapshot_and_a_new_or_lagging_member_starts_from_one()
    {
        const string flag = "--postgres-snapshot-bytes=500000";
        var value = new string('v', 100_000);
        var leader = await Leader(flag);
        var behind = NotStarted(null, flag);
        await behind.StartAgain(Cancellation);
        await Put(leader, "early", "1");
        await behind.Stop(Cancellation);

        // The follower has the first records, and later needs one that is no longer retained.
        await leader.Stop(Cancellation);
        await behind.StartAgain(Cancellation);
        Assert.Equal("1", (await Get(behind, "early"))!.Value.ToStringUtf8());
        await behind.Stop(Cancellation);
        await leader.StartAgain(Cancellation);
        var lease = (await new Lease.LeaseClient(leader.Channel).LeaseGrantAsync(
            new LeaseGrantRequest { TTL = 600 }, cancellationToken: Cancellation)).ID;
        long revision = 0;
        for (var i = 0; (long)(await Database.Execute("SELECT coalesce(min(index), 0) FROM granary.log", Cancellation))! < 10; i++)
        {
            revision = await Put(leader, $"k{i % 7}", $"{i}{value}");
        }

        var hash = await Hash(leader, revision);
        await leader.Stop(Cancellation);
        await behind.StartAgain(Cancellation);
        await MustHaveAll(behind);
        await behind.Stop(Cancellation);
        await MustHaveAll(await Leader(flag));
        Assert.True((long)(await Database.Execute("SELECT count(*) FROM granary.snapshot", Cancellation))! == 2);

        async Task MustHaveAll(Server server)
        {
            Assert.Equal(hash, await Hash(server, revision));
            Assert.Equal("1", (await Get(server, "early"))!.Value.ToStringUtf8());
            Assert.Equal(
                [lease],
                (await new Lease.LeaseClient(server.Channel).LeaseLeasesAsync(
                    new LeaseLeasesRequest(), cancellationToken: Cancellation)).Leases.Select(static status => status.ID));
        }

        static async Task<uint> Hash(Server server, long revision) =>
            (await new Maintenance.MaintenanceClient(server.Channel).HashKVAsync(
                new HashKVRequest { Revision = revision }, cancellationToken: Cancellation)).Hash;
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_follower_makes_the_base_snapshots_instead_of_the_leader()
    {
        const string flag = "--postgres-snapshot-bytes=500000";
        const string made = "Wrote a base snapshot";
        var leader = await Leader(flag);
        var follower = await Follower(flag);
        var value = new string('v', 100_000);
        for (var i = 0; (long)(await Database.Execute("SELECT count(*) FROM granary.snapshot", Cancellation))! == 0; i++)
        {
            await Put(leader, $"k{i % 7}", $"{i}{value}");
        }

        await Eventually.Holds(
            "the follower says so", () => Task.FromResult(follower.Log.Contains(made, StringComparison.Ordinal)), Generous, Cancellation);
        Assert.DoesNotContain(made, leader.Log, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Two_stores_in_one_database_know_nothing_of_each_other()
    {
        var one = await Leader();
        var two = await Leader("--postgres-schema=two");
        Assert.Equal(2, await Put(one, "a", "1"));
        Assert.Equal(2, await Put(two, "a", "2"));
        Assert.Equal("1", (await Get(one, "a"))!.Value.ToStringUtf8());
        await one.Stop(Cancellation);

        // A replica of one cluster does not belong to the other.
        await two.Stop(Cancellation);
        var mixed = NotStarted(null, "--postgres-schema=two");
        Directory.Move(one.DataDirectory, mixed.DataDirectory);
        var refusal = await mixed.StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refusal.ExitCode);
        Assert.Contains("is a different database", refusal.Said, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_write_that_no_standby_has_is_not_acknowledged()
    {
        var server = await Leader();
        await Put(server, "a", "1");
        await Database.Execute("ALTER SYSTEM SET synchronous_standby_names = 'nobody'", Cancellation);
        await Database.Execute("SELECT pg_reload_conf()", Cancellation);

        await Eventually.Holds(
            "a sign of life waits for the standby",
            async () =>
                (long)(await Database.Execute("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'", Cancellation))! > 0,
            Generous,
            Cancellation);

        // PostgreSQL commits a transaction that is canceled while waiting for a standby, and reports success.
        Assert.Equal("etcdserver: request timed out", (await Assert.ThrowsAsync<RpcException>(() => Put(server, "a", "2"))).Status.Detail);
        Assert.Equal("etcdserver: request timed out", (await Assert.ThrowsAsync<RpcException>(() => Get(server, "a"))).Status.Detail);
        await Database.Execute("ALTER SYSTEM RESET synchronous_standby_names", Cancellation);
        await Database.Execute("SELECT pg_reload_conf()", Cancellation);
        await Leads(server);
        Assert.Equal((3L, "2"), ((await Get(server, "a"))!.ModRevision, (await Get(server, "a"))!.Value.ToStringUtf8()));
        Assert.Equal(4, await Put(server, "a", "3"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_database_that_has_lost_records_is_not_followed_also_when_it_has_gone_on()
    {
        var server = await Leader();
        await Put(server, "a", "1");
        await Put(server, "a", "2");
        await server.Stop(Cancellation);
        await Database.Execute(
            "DELETE FROM granary.log WHERE index > 2; UPDATE granary.leadership SET term = 1; UPDATE granary.writer SET term = 1",
            Cancellation);
        var refusal = await server.StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refusal.ExitCode);
        Assert.Contains("the database has lost records", refusal.Said, StringComparison.Ordinal);

        var other = await Leader();
        for (var i = 0; i < 5; i++)
        {
            await Put(other, "a", "other");
        }

        await other.Stop(Cancellation);
        refusal = await server.StartExpectingRefusal(Cancellation);
        Assert.Equal(1, refusal.ExitCode);
        Assert.Contains("differs from the one in this data directory", refusal.Said, StringComparison.Ordinal);

        Directory.Delete(server.DataDirectory, recursive: true);
        await server.StartAgain(Cancellation);
        Assert.Equal("other", (await Get(server, "a"))!.Value.ToStringUtf8());
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_follower_of_a_leader_that_the_database_has_lost_exits_without_serving_its_records()
    {
        var first = await Leader();
        await Put(first, "a", "kept");
        var kept = await Database.Execute("SELECT max(index) FROM granary.log", Cancellation);
        var leadership = "(term, leader_id, member_id, silo)";
        await Database.Execute($"CREATE TABLE kept AS SELECT {leadership[1..^1]} FROM granary.writer", Cancellation);
        var second = await Follower();
        var third = await Follower();
        await first.Kill(Cancellation);
        await Eventually.Holds(
            "another leads",
            async () => await Database.IsLedBy(second, Cancellation) || await Database.IsLedBy(third, Cancellation),
            Generous,
            Cancellation);
        var (leader, follower) = await Database.IsLedBy(second, Cancellation) ? (second, third) : (third, second);
        for (var i = 0; i < 20; i++)
        {
            await Put(leader, "a", "lost");
        }

        Assert.Equal("lost", (await Get(follower, "a"))!.Value.ToStringUtf8());

        // A standby that lacks the last seconds is promoted, and another member connects to it first. That member's term has the same
        // number as the lost term.
        Signals.Send(follower.ProcessId, Signals.StandStill);
        await leader.Kill(Cancellation);
        await Database.Execute(
            $"""
            DELETE FROM granary.log WHERE index > {kept};
            UPDATE granary.writer SET {leadership} = (SELECT {leadership[1..^1]} FROM kept);
            UPDATE granary.leadership SET {leadership} = (SELECT {leadership[1..^1]} FROM kept), shown_index = {kept}
            """,
            Cancellation);
        var other = await Leader();
        Assert.Equal("kept", (await Get(other, "a"))!.Value.ToStringUtf8());
        Signals.Send(follower.ProcessId, Signals.Continue);
        while (follower.IsRunning)
        {
            try
            {
                Assert.NotEqual("lost", (await Get(follower, "a"))?.Value.ToStringUtf8());
            }
            catch (RpcException)
            {
                // The server no longer serves requests.
            }
        }

        // The other member declared it dead while it was paused, and it may learn that first. Its next start reports the lost records in
        // either case.
        await follower.Ended("the database has lost its records", Cancellation);
        Assert.Matches("the database has lost records|I have been told I am dead", follower.Log);
        Assert.Contains(
            "the database has lost records", (await follower.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_append_changes_no_row_of_which_a_long_transaction_would_keep_every_version()
    {
        // Each heartbeat updates a row, so they must be rare.
        var server = await Leader([.. Patient, "--heartbeat-interval=10000"]);
        await Put(server, "a", "0");
        var before = await Rows();
        for (var i = 0; i < 100; i++)
        {
            await Put(server, "a", $"{i}");
        }

        var after = await Rows();
        Assert.Equal(before.Writer, after.Writer);
        Assert.InRange(after.Beats - before.Beats, 0, 50);

        async Task<(string Writer, long Beats)> Rows() => (
            (string)(await Database.Execute("SELECT ctid::text FROM granary.writer", Cancellation))!,
            (long)(await Database.Execute("SELECT beats FROM granary.leadership", Cancellation))!);
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData("the connection string cannot be used", "Nonsense=1")]
    [InlineData("does not exist", "Database=nowhere")]
    [InlineData("--postgres-schema must be a name", "", "--postgres-schema=a\tb")]
    [InlineData("at least as 5 times", "", "--election-timeout=400")]
    public async Task A_database_that_cannot_hold_a_log_safely_is_refused(string said, string more, params string[] flags)
    {
        var server = Server.NotStarted(Product.Granary, ["--engine=postgres", $"--postgres={Database.ConnectionString()};{more}", .. flags]);
        await using (server)
        {
            var refusal = await server.StartExpectingRefusal(Cancellation);
            Assert.Equal(1, refusal.ExitCode);
            Assert.Contains(said, refusal.Said, StringComparison.Ordinal);
        }
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Data_loss_is_accepted_where_it_is_explicitly_allowed()
    {
        var server = Server.NotStarted(
            Product.Granary, "--engine=postgres", $"--postgres={Database.ConnectionString()};Options=-c synchronous_commit=off", "--postgres-allow-loss");
        await using (server)
        {
            await server.StartAgain(Cancellation);
            Assert.Equal(2, await Put(server, "a", "1"));
        }
    }
}
