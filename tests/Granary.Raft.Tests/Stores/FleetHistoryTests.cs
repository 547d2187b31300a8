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
        for (var history = 0; history < Tier.Count(quick: 25, full: 1500); history++)
        {
            _fleet = new SimulatedFleet();
            _fleet.AddMembersIn(_random.GetItems(["a", "b", "c", ""], _random.Next(2, 8)));
            _fleet.CreateStores(3, replicas: 3);
            _fleet.State.Stores.ToList().ForEach(store => _fleet.Sizes[store.Id] = _random.Next(100));
            _fleet.State.Members.ToList().ForEach(member => _fleet.Disks[member.Id] = _fleet.UsedOn(member.Id) + _random.Next(500));
            for (var step = 0; step < 400 && _fleet.State.Stores.Count > 0; step++)
            {
                Step();
                Assert.All(_fleet.State.Stores, CheckCopies);
                Assert.All(_fleet.Health, CheckCondition);
                Assert.All(_fleet.Disks, disk => Assert.InRange(_fleet.UsedOn(disk.Key), 0, disk.Value));
            }

            // Each change has completed, or a command that waits for it would end.
            _fleet.Settle();
            Assert.All(_fleet.Health, static health => Assert.True(IsComplete(health) || health.Condition.Blocked));
            _fleet.Down.Clear();
            _fleet.Damaged.Clear();
            _fleet.Settle();
            Assert.All(_fleet.Health, static health => Assert.True(IsComplete(health)));
            Assert.DoesNotContain(_fleet.State.LiveStores().SelectMany(StoreRows.Voters), static replica => replica.IsVoteUnconfirmed);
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
        switch (_random.Next(70))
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
            case 25 when store.Replicas.FirstOrDefault(static replica => replica.Phase == ReplicaPhase.Joining) is { } target:
                _fleet.Damaged.Add(target.Id);
                break;
            default:
                KeepingQuorums(() => _fleet.Step(Pick(store.Replicas).Host));
                break;
        }
    }

    private Action Command(StoreRow store, MemberRow member) => _random.Next(12) switch
    {
        < 3 => () => Move(store, member, Pick(_fleet.State.Members)),
        3 => () => _fleet.Drain(member.Name),
        4 or 5 => () => _fleet.Edit(edit => edit.Member(member.Name).IsDrained = false),
        6 => () => Assert.True(IsAccepted(() => _fleet.Rebalance())),
        7 => () => _fleet.Edit(edit => edit.Resize(edit.Store(store.Name), Pick([1, 3, 5]))),
        8 => () => _fleet.Edit(edit => edit.State.Stores.Single(one => one.Id == store.Id).PurgeAt ^= 1),
        9 when !_fleet.Down.ContainsKey(member.Id) => () => _fleet.Create(Pick([1, 3, 5]), member.Id),

        // This stands for `member remove`, and for a read replica that starts with an empty directory.
        _ => () => _fleet.Edit(edit => edit.State.RemoveMember(member.Id)),
    };

    private void Move(StoreRow store, MemberRow from, MemberRow to)
    {
        _fleet.Move(store.Name, from.Name, to.Name);

        // A replica that does not run can be rebuilt without a report of its disk. Only the check during the transfer applies then.
        if (from.Id == to.Id && store.PlannedOn(to.Id) is { } rebuilt && !_fleet.Runs(rebuilt))
        {
            _fleet.Disks.Remove(to.Id);
        }
    }

    private void Repair()
    {
        var moves = _fleet.Repair();
        Assert.InRange(moves.Count, 0, RepairPlanner.MaxTransfers);
        Assert.All(moves, move => Assert.True(move.From == 0 || IsOverdue(move)));
        Assert.All(moves, move => Assert.True(move.To != 0 && _fleet.HasQuorum(_fleet.State.FindStore(move.Store)!)));

        bool IsOverdue(ReplicaMove move) => _fleet.Down.GetValueOrDefault(move.From) >= SimulatedFleet.RepairDelay
            || _fleet.State.FindStore(move.Store)!.Replicas.Any(one => one.Host == move.From && _fleet.Damaged.Contains(one.Id));
    }

    private void KeepingQuorums(Action change)
    {
        // The replicas of a deleted store are closed, so no member knows of their damage.
        var before = _fleet.State.Stores.Where(_fleet.HasQuorum)
            .Where(store => !store.IsDeleted() || !store.Replicas.Any(replica => _fleet.Damaged.Contains(replica.Id))).ToList();

        // The successor of a single voter is needed from its first vote on.
        var safe = before.FindAll(store => store.IsReady && _fleet.SurvivesAnyTarget(store) && !IsSuccession(store));
        change();
        Assert.All(before, store => Assert.True(_fleet.HasQuorum(After(store)), $"{store} became {After(store)}"));
        Assert.All(safe, store => Assert.True(_fleet.SurvivesAnyTarget(After(store)), $"{store} became {After(store)}"));

        StoreRow After(StoreRow store) => _fleet.State.Stores.Single(after => after.Id == store.Id);

        bool IsSuccession(StoreRow store) => _fleet.VotersOf(store).Where(StoreRows.ServesClients).Union(store.Planned()).Count() <= 2;
    }

    private void CheckCopies(StoreRow store)
    {
        // A recovery makes its replica the only voter, whether or not that had a vote.
        var voters = store.IsForced ? [.. store.Voters()] : _fleet.VotersOf(store);
        var kept = voters.FindAll(replica => _fleet.State.Find(replica.Host) is not null);
        Assert.True(2 * kept.Count > voters.Count);
        Assert.True(kept.TrueForAll(_fleet.HasLoaded));

        // A replaced replica loses its vote while it is down, so the one that serves clients need not be a voter.
        Assert.Contains(store.Voters(), replica => _fleet.State.Find(replica.Host) is not null);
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
