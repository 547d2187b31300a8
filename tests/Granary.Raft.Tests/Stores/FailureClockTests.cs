using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Raft.Tests.Stores;

/// <summary>Which time counts toward the repair's delay.</summary>
public sealed class FailureClockTests
{
    private readonly SimulatedFleet _fleet = new();
    private readonly FakeTimeProvider _time = new();
    private readonly FailureClocks _clocks;

    public FailureClockTests()
    {
        _clocks = new FailureClocks(_time);
        _fleet.AddMembers(6);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Down[1] = default;
    }

    [Fact]
    public void Downtime_excludes_the_observers_own_outages_and_restarts_with_each_response()
    {
        Assert.Equal([0, 5, 5, 5, 10], (double[])[After(5), After(5), After(600), After(5, hasLeader: false), After(5)]);
        _fleet.Down.Clear();
        After(5);
        _fleet.Down[1] = default;
        Assert.Equal(0, After(5));
    }

    [Fact]
    public void Time_does_not_count_while_repair_is_stopped()
    {
        Assert.Equal([0, 10, 20], (double[])[After(10), After(10), After(10)]);
        _fleet.Down[2] = default;
        Assert.Equal([20, 20], (double[])[After(10), After(10)]);
        _fleet.Down.Remove(2);
        Assert.Equal(30, After(10));
    }

    [Fact]
    public void A_member_that_returns_restarts_only_the_delay_of_those_that_failed_with_it()
    {
        foreach (var expected in (double[])[0, 30])
        {
            _fleet.Down[6] = default;
            After(10);
            After(10);
            _fleet.Down.Remove(6);
            Assert.Equal(expected, After(10));
        }
    }

    [Fact]
    public void The_time_of_a_failing_target_runs_through_its_attempts()
    {
        _fleet.Move("s0", "m1", "m4");
        var target = _fleet.First.ReplicaOn(4)!.Id;
        _fleet.Damaged.Add(target);
        After(5);
        _fleet.Damaged.Clear();
        Assert.Equal(5, After(5, id: target));
        _fleet.Settle();
        Assert.Equal(0, After(5, id: target));
    }

    private double After(int seconds, bool hasLeader = true, ulong id = 1)
    {
        _time.Advance(TimeSpan.FromSeconds(seconds));
        return _clocks.Record(_fleet.State, _fleet.Observe(), hasLeader).GetValueOrDefault(id).TotalSeconds;
    }
}
