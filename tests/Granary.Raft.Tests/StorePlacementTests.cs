using Granary.Mvcc.Errors;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.TestSupport;

namespace Granary.Raft.Tests;

/// <summary>The catalog's plans, with the members' part simulated.</summary>
public sealed class StorePlacementTests
{
    private readonly HashSet<ulong> _active = [];
    private ClusterState _state = new() { Version = ClusterVersion.NamedStores };

    [Theory]
    [InlineData(4)]
    [InlineData(6)]
    [InlineData(7)]
    public void A_rebalance_evens_out_replicas_and_leaders_with_the_fewest_moves(int members)
    {
        AddMembers(3);
        CreateStores(30, replicas: 3);
        AssertEven();

        AddMembers(members - 3);
        var moves = Edit(static edit => edit.Placement.Rebalance()).Placement.Moves;
        Settle();
        AssertEven();
        Assert.All(moves, static move => Assert.True(move.From <= 3 && move.To > 3));
        Assert.Empty(Edit(static edit => edit.Placement.Rebalance()).Placement.Moves);
    }

    [Fact]
    public void A_move_back_cancels_an_unfinished_move_of_the_only_replica()
    {
        AddMembers(2);
        CreateStores(1, replicas: 1);
        var original = _state.Stores[0].Replicas.Single();
        Move("s0", "m1", "m2");
        Move("s0", "m2", "m1");
        Settle();
        Assert.Equal([original], _state.Stores[0].Replicas);
        Assert.Throws<EtcdException>(() => Move("s0", "m1", "m1"));
    }

    [Theory]
    [InlineData(1ul)]
    [InlineData(2ul)]
    [InlineData(3ul)]
    public void A_store_that_shrinks_drops_its_failed_replica(ulong failed)
    {
        AddMembers(3);
        CreateStores(1, replicas: 3);
        Edit(edit =>
        {
            edit.Placement.IsOpen = replica => replica.Host != failed;
            Resize(edit, edit.Store("s0"), 1);
        });
        Assert.NotEqual(failed, _state.Stores[0].Planned().Single().Host);
    }

    [Fact]
    public void No_replica_leaves_if_the_others_would_have_no_quorum()
    {
        AddMembers(3);
        CreateStores(1, replicas: 3);
        _active.Remove(2);
        Assert.Throws<EtcdException>(() => Move("s0", "m3", "m3"));
        Assert.Throws<EtcdException>(() => Edit(static edit => edit.Placement.Drain(edit.Member("m3"), mayReduce: true)));
        Assert.Single(Edit(static edit => edit.Placement.Drain(edit.Member("m2"), mayReduce: true)).Placement.Moves);
    }

    [Fact]
    public void The_member_with_the_last_replica_of_a_deleted_store_cannot_be_removed()
    {
        AddMembers(3);
        CreateStores(1, replicas: 3);
        _state.Stores[0].PurgeAt = 1;
        _state.RemoveMember(3);
        Assert.Null(ReconfigurationChecks.OfRemovingHost(_state, _state.Members[0]));
        _state.RemoveMember(2);
        Assert.NotNull(ReconfigurationChecks.OfRemovingHost(_state, _state.Members[0]));
    }

    [Fact]
    public void No_sequence_of_requests_releases_the_last_complete_replica()
    {
        var random = new Random(Seeds.Next());
        AddMembers(5);
        CreateStores(3, replicas: 3);
        for (var i = 0; i < 20_000; i++)
        {
            var store = $"s{random.Next(3)}";
            var member = $"m{random.Next(1, 6)}";
            try
            {
                Edit(random.Next(12) switch
                {
                    < 3 => edit => edit.Placement.Move(edit.Store(store), edit.Member(member), edit.Member($"m{random.Next(1, 6)}")),
                    3 => edit => edit.Placement.Drain(edit.Member(member), mayReduce: true),
                    4 or 5 => edit => edit.Member(member).IsDrained = false,
                    6 => static edit => edit.Placement.Rebalance(),
                    7 => edit => Resize(edit, edit.Store(store), 1 + (2 * random.Next(3))),
                    8 => edit => _ = _active.Add(edit.Member(member).Id) || (_active.Count > 3 && _active.Remove(edit.Member(member).Id)),
                    _ => edit => Progress(edit.Store(store), edit.Member(member).Id),
                });
            }
            catch (EtcdException)
            {
                // A refused request changes nothing.
            }

            foreach (var row in _state.Stores)
            {
                Assert.Contains(row.Replicas, StoreRows.ServesClients);
                Assert.Distinct(row.Replicas.Where(static one => one.Phase != ReplicaPhase.Leaving).Select(static one => one.Host));
                Assert.NotNull(row.PlannedOn(row.LeaderHost));
            }
        }

        Settle();
    }

    private static void Resize(CatalogEdit edit, StoreRow store, int replicas)
    {
        store.WantedReplicas = replicas;
        edit.Placement.Resize(store);
    }

    private static void Progress(StoreRow store, ulong host)
    {
        var replica = store.ReplicaOn(host);
        if (replica?.Phase == ReplicaPhase.Leaving)
        {
            store.Replicas.Remove(replica);
        }
        else if (replica?.Phase == ReplicaPhase.Joining)
        {
            replica.HasDirectory = true;
            replica.Phase = ReplicaPhase.Serving;
        }
    }

    private CatalogEdit Edit(Action<CatalogEdit> change)
    {
        var edit = new CatalogEdit(_state.Clone(), _active);
        change(edit);
        edit.Advance();
        _state = edit.State;
        return edit;
    }

    private void Move(string store, string from, string to) =>
        Edit(edit => edit.Placement.Move(edit.Store(store), edit.Member(from), edit.Member(to)));

    private void Settle()
    {
        for (var round = 0; round < 5; round++)
        {
            Edit(static edit =>
            {
                foreach (var store in edit.State.Stores)
                {
                    edit.State.Members.ToList().ForEach(member => Progress(store, member.Id));
                }
            });
        }

        Assert.DoesNotContain(_state.Stores, StoreRows.IsMoving);
    }

    private void AddMembers(int count)
    {
        foreach (var id in Enumerable.Range(_state.Members.Count + 1, count).Select(static id => (ulong)id))
        {
            _state.Members.Add(new MemberRow { Id = id, Name = $"m{id}", Silo = "silo", Hosting = new HostSettings { MaxStores = 100 } });
            _active.Add(id);
        }
    }

    private void CreateStores(int count, int replicas)
    {
        for (var i = 0; i < count; i++)
        {
            var founder = new ReplicaRow { Id = 1, Host = 1, HasDirectory = true };
            var store = new StoreRow { Id = (ulong)i + 1, Name = $"s{i}", WantedReplicas = replicas, Replicas = { founder } };
            Edit(edit => edit.Create(store, isCountExact: true));
        }

        Settle();
    }

    private void AssertEven()
    {
        var replicas = _active.Select(host => StorePlacement.ReplicasOn(_state, host)).ToList();
        var leaders = _active.Select(host => _state.Stores.Count(store => store.LeaderHost == host)).ToList();
        Assert.InRange(replicas.Max() - replicas.Min(), 0, 1);
        Assert.InRange(leaders.Max() - leaders.Min(), 0, 1);
    }
}
