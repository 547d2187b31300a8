using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Wire;

namespace Granary.Raft.Tests;

/// <summary>A change of the cluster state reports its true outcome, also if the leader receives a swap late.</summary>
public sealed class ClusterStateChangeTests
{
    private ClusterState _state = new() { Sequence = 1 };
    private ClusterState? _delayed;
    private bool _arrivesImmediately;
    private bool _arrivesBeforeNextSwap;
    private int _edits;

    [Fact]
    public async Task A_refused_change_does_not_take_effect_later()
    {
        await Assert.ThrowsAsync<InvalidOperationException>(() => Change(AddOrRefuse));

        Apply(_delayed!);
        Assert.Empty(_state.Members);
    }

    [Fact]
    public async Task A_change_that_has_become_unnecessary_does_not_take_effect_later()
    {
        var result = await Change(next => next.Members.Add(_edits == 1 ? [new MemberRow { Id = 7 }] : []));

        Apply(_delayed!);
        Assert.Empty(_state.Members);
        Assert.Equal(_state, result);
    }

    [Fact]
    public async Task A_change_that_takes_effect_before_its_refusal_succeeds()
    {
        _arrivesBeforeNextSwap = true;

        var result = await Change(AddOrRefuse);

        Assert.Single(result.Members);
        Assert.Equal(_state, result);
    }

    [Fact]
    public async Task A_change_whose_confirmation_is_lost_is_not_repeated()
    {
        _arrivesImmediately = true;

        var result = await Change(next => next.Members.Add(_edits == 1 ? new MemberRow { Id = 7 } : throw new InvalidOperationException()));

        Assert.Single(result.Members);
        Assert.Equal(_state, result);
    }

    [Fact]
    public async Task A_change_that_is_refused_or_unnecessary_from_the_start_sends_nothing()
    {
        await Assert.ThrowsAsync<InvalidOperationException>(() => Change(static _ => throw new InvalidOperationException()));
        await Change(static _ => { });

        Assert.Null(_delayed);
    }

    // Like the addition of a member to a cluster that becomes unhealthy after the first attempt.
    private void AddOrRefuse(ClusterState next)
    {
        if (next.Members.Count == 0)
        {
            next.Members.Add(_edits == 1 ? new MemberRow { Id = 7 } : throw new InvalidOperationException());
        }
    }

    private Task<ClusterState> Change(Action<ClusterState> edit)
    {
        return ClusterStateChange.Run(() => Task.FromResult((1UL, new StateResult { Cluster = _state })), Edit, Swap);

        void Edit(ClusterState next, StateResult current)
        {
            _edits++;
            edit(next);
        }
    }

    // The first swap times out.
    private Task<bool> Swap(ulong leader, ClusterState next)
    {
        if (_delayed is null)
        {
            _delayed = next;
            _state = _arrivesImmediately ? next.Clone() : _state;
            return Task.FromResult(false);
        }

        if (_arrivesBeforeNextSwap)
        {
            Apply(_delayed);
        }

        return Task.FromResult(Apply(next));
    }

    private bool Apply(ClusterState next)
    {
        var isNext = next.Sequence == _state.Sequence + 1;
        _state = isNext ? next : _state;
        return isNext;
    }
}
