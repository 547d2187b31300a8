using Granary.Nemesis.Tests.Histories;
using Grpc.Core;

namespace Granary.Nemesis.Tests;

/// <summary>What justifies a failure at member "a" in second 27, for a store on three of the members "a" to "d".</summary>
public sealed class StoreHealthTests
{
    private const string Reset = "connection reset";
    private const string Timeout = "etcdserver: request timed out";

    [Fact]
    public void A_move_may_close_connections_only_at_members_that_do_not_keep_a_replica()
    {
        Assert.False(IsJustified(Reset, [At(10, "abc"), At(30, "abd")]));
        Assert.True(IsJustified(Reset, [At(10, "abc"), At(30, "bcd")]));
        Assert.False(IsJustified(Reset, [At(1, "abc"), At(10, "bcd")]));
    }

    [Fact]
    public void A_relay_may_fail_with_a_replica_but_must_then_find_another()
    {
        Assert.False(IsJustified(Reset, [At(0, "abc")], Down("b", 25, 40)));
        Assert.True(IsJustified(Reset, [At(0, "bcd")], Down("b", 25, 40)));
        Assert.False(IsJustified(Reset, [At(0, "bcd")], Down("b", 10, 40)));
        Assert.False(IsJustified(Timeout, [At(0, "bcd")], Down("b", 25, 40)));
    }

    [Fact]
    public void Only_a_slow_disk_of_another_member_lets_a_relayed_call_time_out()
    {
        var outage = Down("b", 10, 40) with { Kind = OutageKind.CutOff };
        Assert.True(IsJustified(Timeout, [At(0, "bcd")], outage with { Cause = OutageCause.Disk }));
        Assert.False(IsJustified(Timeout, [At(0, "bcd")], outage));
        Assert.False(IsJustified(Timeout, [At(0, "bcd")], outage with { Kind = OutageKind.PeersReset }));
        Assert.False(IsJustified(Reset, [At(0, "bcd")], outage with { Kind = OutageKind.Paused }));
        Assert.False(IsJustified(Reset, [At(0, "bcd")], outage with { Cause = OutageCause.Isolation }));
    }

    [Fact]
    public void A_member_that_has_received_a_replica_relays_until_it_restarts()
    {
        Assert.True(IsJustified(Reset, [At(1, "bcd"), At(2, "abc")], Down("b", 25, 40)));
        Assert.False(IsJustified(Reset, [At(1, "bcd"), At(2, "abc")], Down("a", 5, 6), Down("b", 25, 40)));
    }

    [Fact]
    public void Only_the_members_with_a_replica_count_toward_a_lost_quorum()
    {
        Assert.True(IsJustified(Timeout, [At(0, "abc")], Down("b", 10, 40), Down("c", 10, 40)));
        Assert.False(IsJustified(Timeout, [At(0, "abc")], Down("b", 10, 40), Down("d", 10, 40)));
    }

    private static Placement At(int second, string hosts) => new(TimeSpan.FromSeconds(second), [.. hosts.Select(static one => $"{one}")]);

    private static Outage Down(string member, int start, int end) =>
        new(member, OutageKind.Down, TimeSpan.FromSeconds(start), TimeSpan.FromSeconds(end));

    private static bool IsJustified(string error, Placement[] placements, params Outage[] outages)
    {
        var start = TimeSpan.FromSeconds(error == Timeout ? 13 : 20);
        var call = new Call(1, new Operation.Delete("k"), start, TimeSpan.MaxValue, Answer: null)
        {
            Failure = new Failure("a", TimeSpan.FromSeconds(27), StatusCode.Unavailable, error),
        };
        var health = new StoreHealth("red", ["a", "b", "c", "d"], outages, placements).Derive();
        return !new AvailabilityChecker(new History([call], [], [], []), health).Violations().Any();
    }
}
