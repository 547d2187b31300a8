using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;

namespace Granary.Raft.Tests.Stores;

/// <summary>The plans of the commands, and the changes that the guard refuses.</summary>
public sealed class StorePlacementTests
{
    private readonly SimulatedFleet _fleet = new();

    [Theory]
    [InlineData(4)]
    [InlineData(6)]
    [InlineData(7)]
    public void A_rebalance_evens_out_replicas_and_leaders_with_the_fewest_moves(int members)
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(30, replicas: 3);
        AssertEven();

        _fleet.AddMembers(members - 3);
        var moves = _fleet.Rebalance();
        _fleet.Settle();
        AssertEven();
        Assert.All(moves, static move => Assert.True(move.From <= 3 && move.To > 3));
        Assert.Empty(_fleet.Rebalance());
    }

    [Fact]
    public void Every_plan_puts_the_replicas_into_different_zones()
    {
        _fleet.AddMembersIn("a", "a", "a");
        _fleet.CreateStores(6, replicas: 3);
        Assert.All(_fleet.Health, static health => Assert.Equal(["a"], health.Condition.CriticalZones));

        _fleet.AddMembersIn("b", "b", "c");
        AssertSpread(() => _fleet.Rebalance());
        AssertSpread(() => _fleet.CreateStores(6, replicas: 3));
        foreach (var replicas in (int[])[5, 3])
        {
            AssertSpread(() => _fleet.Edit(edit => edit.State.Stores.ToList().ForEach(store => edit.Resize(store, replicas))));
        }

        AssertSpread(() => _fleet.Drain("m4"));
        AssertSpread(() => _fleet.Rebalance());
        Assert.Empty(_fleet.Rebalance());

        void AssertSpread(Action change)
        {
            change();
            _fleet.Settle();
            Assert.All(_fleet.State.Stores, store => Assert.Equal(3, store.Replicas.CountBy(one => _fleet.State.ZoneOf(one.Host)).Count()));
            Assert.All(_fleet.Health, static health => Assert.Empty(health.Condition.Warnings));
        }
    }

    [Fact]
    public void A_move_back_cancels_an_unfinished_move_of_the_only_replica()
    {
        _fleet.AddMembers(2);
        _fleet.CreateStores(1, replicas: 1);
        var original = _fleet.First.Replicas.Single();
        _fleet.Move("s0", "m1", "m2");
        _fleet.Move("s0", "m2", "m1");
        _fleet.Settle();
        Assert.Equal([original], _fleet.First.Replicas);
        Assert.Throws<EtcdException>(() => _fleet.Move("s0", "m1", "m1"));
    }

    [Theory]
    [InlineData(1ul)]
    [InlineData(2ul)]
    [InlineData(3ul)]
    public void A_store_that_shrinks_drops_its_failed_replica(ulong failed)
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Damaged.Add(_fleet.First.ReplicaOn(failed)!.Id);
        _fleet.Edit(static edit => edit.Resize(edit.Store("s0"), 1));
        Assert.NotEqual(failed, _fleet.First.Planned().Single().Host);
    }

    [Fact]
    public void Repeating_the_wanted_number_adds_the_missing_replicas_once_members_can_take_them()
    {
        _fleet.AddMembers(1);
        _fleet.CreateStores(1, replicas: 3);
        Assert.Empty(_fleet.Edit(static edit => edit.Resize(edit.Store("s0"), 3)));
        _fleet.AddMembers(2);
        Assert.Equal(2, _fleet.Edit(static edit => edit.Resize(edit.Store("s0"), 3)).Count);
    }

    [Fact]
    public void No_replica_leaves_if_the_others_would_have_no_quorum()
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Down[2] = TimeSpan.Zero;
        Assert.Throws<EtcdException>(() => _fleet.Move("s0", "m3", "m3"));
        Assert.Throws<EtcdException>(() => _fleet.Drain("m3"));
        Assert.Single(_fleet.Drain("m2"));

        _fleet.Settle();
        _fleet.Down[3] = TimeSpan.Zero;
        Assert.Contains("`granary store recover s0 --from m1`", Assert.Throws<EtcdException>(() => _fleet.Drain("m3")).Message);
    }

    [Fact]
    public void A_replica_that_is_cut_off_does_not_count_toward_the_remaining_quorum()
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Distort = static (host, report) => report.IsLagging = host == 3;
        Assert.Throws<EtcdException>(() => _fleet.Drain("m1"));
    }

    [Fact]
    public void Replaced_replicas_stay_until_the_remaining_one_has_its_vote_back()
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 3);
        var returned = _fleet.First.ReplicaOn(3)!;
        _fleet.Distort = (_, report) => report.Voters.Remove(returned.Id);

        _fleet.Edit(static edit => edit.Resize(edit.Store("s0"), 1));
        Assert.Equal([returned], _fleet.First.Planned());
        Assert.Equal(3, _fleet.First.Voters().Count());

        _fleet.Distort = null;
        _fleet.Settle();
        Assert.Equal([returned], _fleet.First.Replicas);
    }

    [Fact]
    public void A_leaving_replica_keeps_its_vote_while_the_quorum_would_depend_on_a_joining_one()
    {
        _fleet.AddMembers(4);
        _fleet.CreateStores(1, replicas: 1);
        _fleet.Edit(static edit => edit.Resize(edit.Store("s0"), 3));
        Array.ForEach<ulong>([2, 2, 2, 3, 3, 3, 1], _fleet.Step);
        _fleet.Move("s0", "m2", "m4");

        _fleet.Step(2);
        Assert.Equal(3, _fleet.VotersOf(_fleet.First).Count);

        _fleet.Settle();
        Assert.Null(_fleet.First.ReplicaOn(2));
    }

    [Fact]
    public void A_creation_is_reported_as_blocked_while_its_last_replica_can_get_no_vote()
    {
        _fleet.AddMembers(4);
        _fleet.Create(replicas: 5, founderHost: 1);
        Array.ForEach<ulong>([2, 2, 2, 3, 3, 3, 1, 2, 3], _fleet.Step);
        _fleet.Down[3] = TimeSpan.Zero;

        _fleet.Settle();

        Assert.False(_fleet.First.IsReady);
        Assert.True(_fleet.Health.Single().Condition.Blocked);
    }

    [Fact]
    public void A_store_without_a_quorum_does_not_hold_up_the_drain_of_the_others()
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 1);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Down[1] = TimeSpan.Zero;
        Assert.Equal("s1", Assert.Single(_fleet.Drain("m1")).Store);
    }

    [Fact]
    public void A_deleted_store_keeps_a_majority_of_its_members()
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.First.PurgeAt = 1;
        _fleet.Edit(static edit => edit.State.RemoveMember(3));
        Assert.Throws<EtcdException>(() => _fleet.Edit(static edit => edit.Member("m2").IsLeaving = true));
    }

    [Fact]
    public void A_deleted_store_does_not_rely_on_a_replica_that_was_moved_back_until_that_votes_again()
    {
        _fleet.AddMembers(3);
        _fleet.CreateStores(1, replicas: 3);
        _fleet.Down[3] = TimeSpan.Zero;
        _fleet.AddMembers(1);
        _fleet.Move("s0", "m3", "m4");
        for (var step = 0; step < 3; step++)
        {
            _fleet.Step(4);
            _fleet.Step(1);
        }

        _fleet.Down.Remove(3);
        _fleet.Move("s0", "m4", "m3");
        _fleet.Step(4);
        Assert.Equal((3, 2), (_fleet.First.Replicas.Count, _fleet.VotersOf(_fleet.First).Count));

        _fleet.First.PurgeAt = 1;
        var refusal = Assert.Throws<EtcdException>(() => _fleet.Edit(static edit => edit.State.RemoveMember(1)));
        Assert.Contains("undelete or purge", refusal.Message, StringComparison.Ordinal);

        _fleet.First.PurgeAt = 0;
        _fleet.Settle();
        _fleet.First.PurgeAt = 1;
        _fleet.Edit(static edit => edit.State.RemoveMember(1));
        Assert.True(_fleet.HasQuorum(_fleet.First));
    }

    [Fact]
    public void A_released_port_is_chosen_only_on_request_and_the_oldest_first()
    {
        _fleet.AddMembers(1);
        _fleet.CreateStores(1, replicas: 1);
        _fleet.Edit(static edit => edit.Store("s0").Port = 2);
        _fleet.Edit(static edit => edit.Store("s0").Port = 1);
        _fleet.Edit(static edit => edit.Purge(static _ => true));
        Assert.Equal(3, PortHistory.Choose(_fleet.State, [1, 2, 3], mayReuse: true));
        Assert.Equal(0, PortHistory.Choose(_fleet.State, [1, 2], mayReuse: false));
        Assert.Equal(2, PortHistory.Choose(_fleet.State, [1, 2], mayReuse: true));

        _fleet.AddMembers(1);
        _fleet.State.Members[1].Hosting.PortOffset = 10;
        Assert.Equal(13, PortHistory.Choose(_fleet.State, [11, 12, 13], mayReuse: false));
    }

    private void AssertEven()
    {
        var state = _fleet.State;
        var replicas = state.Members.Select(host => state.Stores.Count(store => store.ReplicaOn(host.Id) is not null)).ToList();
        var leaders = state.Members.Select(host => state.Stores.Count(store => store.LeaderHost == host.Id)).ToList();
        Assert.InRange(replicas.Max() - replicas.Min(), 0, 1);
        Assert.InRange(leaders.Max() - leaders.Min(), 0, 1);
    }
}
