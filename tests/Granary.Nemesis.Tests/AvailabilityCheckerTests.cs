using Granary.Nemesis.Tests.Histories;
using Grpc.Core;
using static Granary.Nemesis.Tests.Histories.OutageKind;

namespace Granary.Nemesis.Tests;

/// <summary>Which outages of three members justify the failure of a call that starts at member "a" in second 20.</summary>
public sealed class AvailabilityCheckerTests
{
    private static readonly Call Reset = Failed(21, "connection reset");
    private static readonly Call EarlyTimeout = Failed(21, "etcdserver: request timed out");
    private static readonly Call Timeout = Failed(27, "etcdserver: request timed out") with { Start = TimeSpan.FromSeconds(13) };

    [Fact]
    public void The_loss_of_another_member_justifies_no_failure() =>
        Assert.All([Reset, EarlyTimeout, Timeout], static call => Assert.False(IsJustified(call, Of("b", Down, 0, 30))));

    [Fact]
    public void A_connection_may_fail_only_while_its_member_is_down()
    {
        Assert.True(IsJustified(Reset, Of("a", Down, 20.5, 30)));
        Assert.False(IsJustified(Reset, Of("a", Down, 0, 19), Of("a", CutOff, 19, 22), Of("a", Down, 22, 30)));
    }

    [Fact]
    public void A_member_that_is_cut_off_must_wait_for_the_request_timeout()
    {
        Assert.True(IsJustified(Timeout, Of("a", CutOff, 0, 30)));
        Assert.False(IsJustified(EarlyTimeout, Of("a", CutOff, 0, 30)));
    }

    [Fact]
    public void A_member_that_was_reconnected_for_long_enough_must_respond()
    {
        Assert.True(IsJustified(Timeout, Of("a", CutOff, 0, 23)));
        Assert.False(IsJustified(Timeout, Of("a", CutOff, 0, 21)));
    }

    [Fact]
    public void The_quorum_is_lost_only_by_concurrent_outages_of_different_members()
    {
        Assert.True(IsJustified(Timeout, Of("b", Down, 0, 25), Of("c", CutOff, 21, 30)));
        Assert.False(IsJustified(Timeout, Of("b", Down, 0, 23), Of("c", CutOff, 24, 30)));
        Assert.False(IsJustified(Timeout, Of("b", Down, 0, 25), Of("b", CutOff, 21, 30)));
    }

    [Fact]
    public void A_snapshot_justifies_only_the_unknown_outcome_of_a_write_at_its_member()
    {
        Assert.True(IsJustified(EarlyTimeout, Of("a", Snapshot, 21, 21)));
        Assert.False(IsJustified(EarlyTimeout, Of("b", Snapshot, 21, 21)));
        Assert.False(IsJustified(EarlyTimeout with { Operation = new Operation.Read("k") }, Of("a", Snapshot, 21, 21)));
    }

    [Fact]
    public void A_member_that_catches_up_from_a_snapshot_may_time_out_for_a_bounded_time()
    {
        Assert.True(IsJustified(Timeout, Loaded("a", 10, 17)));
        Assert.False(IsJustified(Timeout, Loaded("a", 10, 15)));
        Assert.False(IsJustified(Timeout, Loaded("a", -40, 30)));
        Assert.False(IsJustified(Timeout, Loaded("b", 10, 30), Loaded("c", 10, 30)));
        Assert.False(IsJustified(EarlyTimeout, Loaded("a", 10, 30)));
        Assert.False(IsJustified(Reset, Loaded("a", 10, 30)));

        static Outage Loaded(string member, int firstChunk, int loaded) =>
            Outage.CatchingUp(member, TimeSpan.FromSeconds(firstChunk), TimeSpan.FromSeconds(loaded));
    }

    [Fact]
    public void A_lack_of_space_needs_a_disk_that_was_full_recently()
    {
        var call = Failed(21, "etcdserver: mvcc: database space exceeded");
        Assert.True(IsJustified(call, Of("b", DiskFull, 0, 15)));
        Assert.False(IsJustified(call, Of("b", DiskFull, 0, 5)));
    }

    [Fact]
    public void Only_a_lock_may_exceed_its_deadline()
    {
        var call = Failed(22, "", StatusCode.DeadlineExceeded);
        Assert.True(IsJustified(call with { Operation = new Operation.Lock("lock", 1) }));
        Assert.False(IsJustified(call));
    }

    [Fact]
    public void An_expired_lease_is_a_regular_response() => Assert.True(IsJustified(Failed(21, "etcdserver: requested lease not found")));

    [Theory]
    [InlineData("etcdserver: leader changed", StatusCode.Unavailable)]
    [InlineData("etcdserver: lease already exists", StatusCode.FailedPrecondition)]
    [InlineData("etcdserver: internal error, see the server's log", StatusCode.Unknown)]
    public void Nothing_justifies_a_visible_leader_change_a_duplicate_or_an_internal_error(string text, StatusCode code) =>
        Assert.False(IsJustified(Failed(21, text, code), Of("a", Down, 0, 30)));

    [Fact]
    public void A_lack_of_space_is_justified_by_a_model_above_the_quota_or_by_a_quota_that_is_still_unknown()
    {
        var history = new History([Failed(21, "etcdserver: mvcc: database space exceeded")], [], [], []);
        var (healthy, restarting) = (new Health([], spareVoters: 1), new Health([Of("b", Down, 0, 19)], spareVoters: 1));
        Assert.Empty(new AvailabilityChecker(history, healthy, hasExceededQuota: true).Violations());
        Assert.Empty(new AvailabilityChecker(history, restarting) { SmallQuotaVoter = "a" }.Violations());
        Assert.NotEmpty(new AvailabilityChecker(history, restarting) { SmallQuotaVoter = "c" }.Violations());
        Assert.NotEmpty(new AvailabilityChecker(history, healthy) { SmallQuotaVoter = "a" }.Violations());
    }

    [Fact]
    public void A_read_replica_costs_no_quorum()
    {
        var health = new Health([Of("b", Down, 0, 30), Of("replica", Down, 0, 30)], spareVoters: 1, "replica");
        Assert.NotEmpty(new AvailabilityChecker(new History([Timeout], [], [], []), health).Violations());
    }

    [Fact]
    public void A_late_response_is_justified_only_by_a_pause_of_its_member()
    {
        Assert.True(IsJustified(Written(20, 45), Of("a", Paused, 21, 30)));
        Assert.False(IsJustified(Written(20, 45), Of("a", CutOff, 0, 50)));
    }

    [Fact]
    public void Only_long_work_may_wait_for_a_slow_disk()
    {
        var revocation = Written(20, 45) with { Operation = new Operation.Revoke(1) };
        var stall = Of("b", CutOff, 21, 44) with { Cause = OutageCause.Disk };
        Assert.True(IsJustified(revocation, stall));
        Assert.False(IsJustified(revocation, stall with { Cause = OutageCause.Isolation }));
        Assert.False(IsJustified(Written(20, 45), stall));
    }

    [Fact]
    public void The_leaders_time_for_long_work_adds_to_the_wait_of_a_member_that_catches_up()
    {
        var revocation = Written(20, 39) with { Operation = new Operation.Revoke(1) };
        Assert.True(IsJustified(revocation, Of("a", CatchingUp, 19, 33)));
        Assert.False(IsJustified(revocation, Of("b", CatchingUp, 19, 33)));
        Assert.False(IsJustified(Written(20, 39), Of("a", CatchingUp, 19, 33)));
        Assert.False(IsJustified(Written(20, 45) with { Operation = revocation.Operation }, Of("a", CatchingUp, 19, 33)));
    }

    [Fact]
    public void A_member_that_has_just_served_a_write_must_wait_for_the_next_leader()
    {
        var refused = Failed(21, "etcdserver: no leader");
        Assert.Empty(Violations([Written(17, 18), refused], []));
        Assert.NotEmpty(Violations([Written(20, 20.5), refused], []));
    }

    [Fact]
    public void A_watch_may_close_only_while_its_member_is_down()
    {
        var closed = Watching(until: 21) with { Failure = Reset.Failure };
        Assert.Empty(Violations([], [closed], Of("a", Down, 20.5, 30)));
        Assert.NotEmpty(Violations([], [closed], Of("b", Down, 20.5, 30), Of("a", CutOff, 0, 30)));
    }

    [Fact]
    public void A_watch_may_lack_an_event_only_briefly_or_at_an_unhealthy_member()
    {
        Call[] writes = [Written(20, 21)];
        var delivered = Watching(until: 40) with { Responses = [[new Change(2, "k", "v", null)]], Arrivals = [TimeSpan.FromSeconds(30)] };
        Assert.Empty(Violations(writes, [delivered]));
        Assert.NotEmpty(Violations(writes, [delivered with { Arrivals = [TimeSpan.FromSeconds(32)] }]));
        Assert.NotEmpty(Violations(writes, [Watching(until: 40)]));
        Assert.Empty(Violations(writes, [Watching(until: 40)], Of("a", CutOff, 20, 35)));
        Assert.Empty(Violations(writes, [Watching(until: 40) with { Key = "other" }]));
    }

    private static bool IsJustified(Call call, params Outage[] outages) => !Violations([call], [], outages).Any();

    private static IEnumerable<string> Violations(Call[] calls, Watcher[] watchers, params Outage[] outages) =>
        new AvailabilityChecker(new History(calls, [], watchers, []), new Health(outages, spareVoters: 1)).Violations();

    private static Watcher Watching(double until) => new("the watcher", 1, []) { Member = "a", Closed = TimeSpan.FromSeconds(until) };

    private static Call Written(double start, double end) =>
        new(1, new Operation.Write(["k"], "v"), TimeSpan.FromSeconds(start), TimeSpan.FromSeconds(end), new Answer(2, true, []))
        {
            Member = "a",
        };

    private static Outage Of(string member, OutageKind kind, double start, double end) =>
        new(member, kind, TimeSpan.FromSeconds(start), TimeSpan.FromSeconds(end));

    private static Call Failed(double time, string text, StatusCode code = StatusCode.Unavailable) =>
        new(1, new Operation.Delete("k"), TimeSpan.FromSeconds(20), TimeSpan.MaxValue, Answer: null)
        {
            Failure = new Failure("a", TimeSpan.FromSeconds(time), code, text),
        };
}
