using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Reason = Granary.Protos.Admin.StoreCondition.Types.Reason;
using State = Granary.Protos.Admin.StoreStatus.Types.State;

namespace Granary.Raft.Tests.Stores;

/// <summary>The conditions of stores, and the decisions of repair.</summary>
public sealed class StoreHealthTests
{
    private readonly SimulatedFleet _fleet = new();

    [Fact]
    public void An_open_store_is_not_ready_while_a_replica_cannot_accept_writes()
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 3);
        Assert.Equal((State.Ready, Reason.None), With(static (_, _) => { }));
        Assert.Equal((State.Degraded, Reason.DiskFull), With(static (host, report) => report.LacksDiskSpace = host == 2));
        Assert.Equal((State.Degraded, Reason.ReplicaLagging), With(static (host, report) => report.IsLagging = host == 2));
        Assert.Equal((State.Degraded, Reason.Alarm), With(static (_, report) => report.Alarms.Add("NOSPACE")));
        Assert.Equal((State.Unavailable, Reason.NoLeader), With(static (_, report) => report.IsLeader = false));
        Assert.Equal((State.Moving, Reason.Electing), With(static (_, one) => (one.IsLeader, one.HasRecentLeader) = (false, true)));

        (State, Reason) With(Action<ulong, ReplicaReport> distort)
        {
            _fleet.Distort = distort;
            var health = _fleet.Health.Single();
            return (health.State, health.Condition.Reason);
        }
    }

    [Fact]
    public void CAs_rates_and_advertised_URLs_wait_for_their_cluster_version()
    {
        StoreRow[] rows =
        [
            new() { TrustedCas = { Google.Protobuf.ByteString.CopyFrom(1) } },
            new() { AdvertisedUrls = { "http://a:1" } },
            new() { MaxRequestsPerSecond = 1 },
            new() { MaxBytesPerSecond = 1 },
        ];
        Assert.All(rows, row => _fleet.Edit(edit => edit.State.RequireSupported(row)));
        _fleet.State.Version = ClusterVersion.NamedStores;
        _fleet.Edit(static edit => edit.State.RequireSupported(new StoreRow()));
        foreach (var row in rows)
        {
            var refusal = Assert.Throws<Mvcc.Errors.EtcdException>(() => _fleet.State.RequireSupported(row));
            Assert.Contains("need cluster version 5", refusal.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Two_replicas_beside_a_witness_tolerate_no_failure()
    {
        _fleet.AddMembers(3);
        _fleet.State.Members[2].IsWitness = true;
        _fleet.CreateStores(1, replicas: 3);
        var condition = _fleet.Health.Single().Condition;
        Assert.Equal("it has 2 of 3 replicas", condition.Detail);
        Assert.Contains("tolerates no failure of m1, m2, and a witness", Assert.Single(condition.Warnings));
    }

    [Fact]
    public void Repair_waits_for_the_delay_limits_its_transfers_and_keeps_the_zones()
    {
        LoseOneOfSix(SimulatedFleet.RepairDelay - TimeSpan.FromSeconds(1));
        Assert.Empty(_fleet.Repair());
        _fleet.Down[1] = SimulatedFleet.RepairDelay;
        foreach (var expected in (int[])[4, 4, 4, 3])
        {
            Assert.Equal(Enumerable.Repeat((1ul, 4ul), expected), _fleet.Repair().Select(static move => (move.From, move.To)));
            Assert.Empty(_fleet.Repair());
            _fleet.Settle();
        }

        Assert.All(_fleet.Health, static health => Assert.Equal(State.Ready, health.State));
    }

    [Fact]
    public void Repair_stops_while_many_members_are_down_or_it_is_off_or_the_upgrade_is_held()
    {
        LoseOneOfSix(TimeSpan.FromDays(1));
        _fleet.Down[4] = TimeSpan.Zero;
        AssertStopped("2 of 6 members are down");
        _fleet.Down.Remove(4);
        _fleet.State.Version = ClusterVersion.NamedStores;
        AssertStopped("needs cluster version 5");
        _fleet.State.Version = ClusterVersion.StoreRepair;
        _fleet.State.Members[1].Hosting.RepairDelayMilliseconds = 0;
        AssertStopped("off at m2");

        void AssertStopped(string reason)
        {
            Assert.Empty(_fleet.Repair());
            Assert.Contains(reason, _fleet.Health.First().Condition.NextStep);
        }
    }

    [Fact]
    public void A_member_that_returns_keeps_its_replica_if_the_successor_is_lost()
    {
        _fleet.AddMembers(4);
        _fleet.CreateStores(1, replicas: 3);
        var original = _fleet.First.ReplicaOn(3);
        foreach (var lost in (ulong[])[3, 4])
        {
            _fleet.Down.Clear();
            _fleet.Down[lost] = SimulatedFleet.RepairDelay;
            _fleet.Settle();
            Assert.Single(_fleet.Repair());
        }

        _fleet.Settle();
        Assert.Equal(original, _fleet.First.ReplicaOn(3));
        Assert.Equal(State.Ready, _fleet.Health.Single().State);
    }

    [Fact]
    public void Repair_grows_a_single_replica_only_to_three()
    {
        _fleet.AddMembers(1);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.AddMembers(1);
        Assert.Empty(_fleet.Repair());
        _fleet.AddMembers(1);
        Assert.Equal(2, _fleet.Repair().Count);
    }

    [Fact]
    public void Repair_skips_a_small_disk_and_tries_each_other_target_before_one_that_has_failed()
    {
        _fleet.AddMembers(7);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Sizes[_fleet.First.Id] = 100;
        _fleet.Disks[4] = 199;
        _fleet.Down[3] = SimulatedFleet.RepairDelay;
        foreach (var target in (ulong[])[5, 6, 7, 5])
        {
            Assert.Equal(target, Assert.Single(_fleet.Repair()).To);
            _fleet.Damaged.Add(_fleet.First.PlannedOn(target)!.Id);
            _fleet.Settle();
        }

        _fleet.Damaged.Clear();
        _fleet.Settle();
        Assert.Equal(State.Ready, _fleet.Health.Single().State);
        Assert.Empty(_fleet.First.FailedTargets);
    }

    [Fact]
    public void A_move_of_a_replica_that_the_quorum_needs_is_blocked_until_the_failed_one_is_drained()
    {
        _fleet.AddMembers(4);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Down[3] = TimeSpan.Zero;
        _fleet.Move("s0", "m2", "m4");
        _fleet.Settle();
        Assert.True(_fleet.Health.Single().Condition.Blocked);
        Assert.Contains("granary store drain m3", _fleet.Health.Single().Condition.NextStep);
        _fleet.Drain("m3");
        _fleet.Settle();
        Assert.Equal(State.Ready, _fleet.Health.Single().State);
    }

    private void LoseOneOfSix(TimeSpan downtime)
    {
        _fleet.AddMembersIn("a", "b", "c", "a", "b", "c");
        _fleet.CreateStores(30, replicas: 3);
        _fleet.Down[1] = downtime;
    }
}
