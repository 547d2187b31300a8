using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.TestSupport;
using Reason = Granary.Protos.Admin.StoreCondition.Types.Reason;
using State = Granary.Protos.Admin.StoreStatus.Types.State;

namespace Granary.Raft.Tests.Stores;

/// <summary>The guard and the health model under random commands, failures, removals and restarts.</summary>
public sealed class FleetHistoryTests
{
    private readonly Random _random = new(Seeds.Next());
    private readonly HashSet<Reason> _reasons = [];
    private SimulatedFleet _fleet = new();

    [Fact]
    public void No_command_costs_a_store_its_data_or_its_quorum_and_every_condition_is_true()
    {
        for (var history = 0; history < Tier.Count(quick: 40, full: 3000); history++)
        {
            _fleet = new SimulatedFleet();
            _fleet.AddMembersIn(_random.GetItems(["a", "b", "c", ""], _random.Next(2, 8)));
            _fleet.CreateStores(3, replicas: 3);
            for (var step = 0; step < 200 && _fleet.State.Stores.Count > 0; step++)
            {
                Step();
                Assert.All(_fleet.State.Stores, CheckCopies);
                Assert.All(_fleet.Health, CheckCondition);
            }

            // Each change has completed, or a command that waits for it would end.
            _fleet.Settle();
            Assert.All(_fleet.Health, static health => Assert.True(IsComplete(health) || health.Condition.Blocked));
            _fleet.Down.Clear();
            _fleet.Damaged.Clear();
            _fleet.Settle();
            Assert.All(_fleet.Health, static health => Assert.True(IsComplete(health)));
        }

        Reason[] expected = [Reason.None, Reason.NoReplica, Reason.NoQuorum, Reason.Recovering, Reason.MissingReplicas];
        Assert.Empty(expected.Except(_reasons));
    }

    private static bool IsComplete(StoreHealth health) => health.State is State.Ready or State.Degraded && !health.Store.IsMoving();

    private static bool IsAccepted(Action command) => Record.Exception(command) switch
    {
        null => true,
        EtcdException => false,
        var other => throw new InvalidOperationException("A command has crashed.", other),
    };

    private T Pick<T>(IReadOnlyList<T> values) => values[_random.Next(values.Count)];

    private void Step()
    {
        var member = Pick(_fleet.State.Members);
        var store = Pick(_fleet.State.Stores);
        switch (_random.Next(40))
        {
            case < 3:
                _fleet.Down[member.Id] = _random.Next(2) * SimulatedFleet.RepairDelay;
                break;
            case < 10:
                _fleet.Down.Remove(member.Id);
                break;
            case 10 when _random.Next(3) == 0:
                _fleet.Damaged.Add(Pick(store.Replicas).Id);
                break;
            case 10:
                _fleet.AddMembersIn(Pick(["a", "b", "c"]));
                break;
            case 11:
                var isRecovered = IsAccepted(() => _fleet.Edit(edit => edit.Recover(edit.Store(store.Name), member, bump: 0)));
                Assert.False(isRecovered && !store.IsForced && _fleet.HasQuorum(store));
                break;
            case 12 when _random.Next(4) == 0:
                _fleet.Edit(static edit => edit.Purge(StoreRows.IsDeleted));
                break;
            case < 15:
                KeepingQuorums(Repair);
                break;
            case < 25:
                KeepingQuorums(() => IsAccepted(Command(store, member)));
                break;
            default:
                KeepingQuorums(() => _fleet.Step(Pick(store.Replicas).Host));
                break;
        }
    }

    private Action Command(StoreRow store, MemberRow member) => _random.Next(12) switch
    {
        < 3 => () => _fleet.Move(store.Name, member.Name, Pick(_fleet.State.Members).Name),
        3 => () => _fleet.Drain(member.Name),
        4 or 5 => () => _fleet.Edit(edit => edit.Member(member.Name).IsDrained = false),
        6 => () => Assert.True(IsAccepted(() => _fleet.Rebalance())),
        7 => () => _fleet.Edit(edit => edit.Resize(edit.Store(store.Name), Pick([1, 3, 5]))),
        8 => () => _fleet.Edit(edit => edit.State.Stores.Single(one => one.Id == store.Id).PurgeAt ^= 1),
        9 when !_fleet.Down.ContainsKey(member.Id) => () => _fleet.Create(Pick([1, 3, 5]), member.Id),

        // This stands for `member remove`, and for a read replica that starts with an empty directory.
        _ => () => _fleet.Edit(edit => edit.State.RemoveMember(member.Id)),
    };

    private void Repair()
    {
        var moves = _fleet.Repair();
        Assert.InRange(moves.Count, 0, RepairPlanner.MaxTransfers);
        Assert.All(moves, move => Assert.True(move.From == 0 || _fleet.Down[move.From] >= SimulatedFleet.RepairDelay));
        Assert.All(moves, move => Assert.True(move.To != 0 && _fleet.HasQuorum(_fleet.State.FindStore(move.Store)!)));
    }

    private void KeepingQuorums(Action change)
    {
        // The replicas of a deleted store are closed, so no member knows of their damage.
        var before = _fleet.State.Stores.Where(_fleet.HasQuorum)
            .Where(store => !store.IsDeleted() || !store.Replicas.Any(replica => _fleet.Damaged.Contains(replica.Id))).ToList();
        change();
        Assert.All(before, store => Assert.True(_fleet.HasQuorum(_fleet.State.Stores.Single(after => after.Id == store.Id))));
    }

    private void CheckCopies(StoreRow store)
    {
        var voters = _fleet.VotersOf(store);
        var kept = voters.FindAll(replica => _fleet.State.Find(replica.Host) is not null);
        Assert.True(2 * kept.Count > voters.Count);
        Assert.Contains(kept, StoreRows.ServesClients);
        Assert.Distinct(store.Replicas.Where(static one => one.Phase != ReplicaPhase.Leaving).Select(static one => one.Host));
        Assert.True(store.PlannedOn(store.LeaderHost) is not null || _fleet.State.Removed.Contains(store.LeaderHost));
    }

    private void CheckCondition(StoreHealth health)
    {
        var (store, state, condition, _) = health;
        _reasons.Add(condition.Reason);
        var serves = store.IsReady && !store.IsForced && _fleet.HasQuorum(store);
        var isWhole = serves && !store.IsMoving() && store.Replicas.All(_fleet.Runs) && store.Replicas.Count >= store.WantedReplicas;
        Assert.Equal(serves, state is not (State.Unavailable or State.Creating));
        Assert.Equal(isWhole, state == State.Ready);
        Assert.Equal(isWhole, condition is { Reason: Reason.None, Detail: "" });
        Assert.True(condition.NextStep.Length > 0 || !(condition.Blocked || state == State.Degraded));
    }
}
