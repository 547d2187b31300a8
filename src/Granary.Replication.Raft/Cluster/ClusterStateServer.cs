using System.Diagnostics.CodeAnalysis;
using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Serves the cluster state while this member is the Raft leader. <see cref="ClusterStateClient"/> calls it.</summary>
[SuppressMessage("Design", "CA1001", Justification = "Requests may arrive after a stop, and the semaphore has no wait handle.")]
internal sealed class ClusterStateServer(RaftOptions options, RaftLog log, ClusterView view)
{
    // Held while the state is being replaced, and while resigning.
    private readonly SemaphoreSlim _proposing = new(1);
    private readonly Signal _changed = new();

    public Task NextChange => _changed.Next;

    /// <summary>Reads or swaps the cluster state. Returns null if the term is over, or the outcome is unknown.</summary>
    public async Task<StateResult?> Handle(RaftTerm term, PeerRequest request)
    {
        try
        {
            await term.ConfirmLeadership(CancellationToken.None);
            var isConfirmed = request.SwapState is not { } next || await Swap(term, next);
            var state = view.Known;
            return new StateResult
            {
                Cluster = state,
                IsConfirmed = isConfirmed,
                Voters = { log.Voters.Ids },
                Active = { state.Members.Select(static row => row.Id).Where(id => id == options.MemberId || term.IsActive(id)) },
            };
        }
        catch (EtcdException)
        {
            return null;
        }
    }

    // A proposal is never canceled: it could still be committed, after another state with the same sequence.
    public async Task<bool> Swap(RaftTerm term, ClusterState next)
    {
        await _proposing.WaitAsync();
        try
        {
            if (view.Known.Sequence + 1 != next.Sequence)
            {
                return false;
            }

            await term.Propose(EntryPayload.OfState(next), CancellationToken.None);
            _changed.Notify();
            return true;
        }
        finally
        {
            _proposing.Release();
        }
    }

    /// <summary>Runs work while no state is being proposed. It waits no longer than an election timeout for that.</summary>
    public async Task BetweenSwaps(Func<Task> work)
    {
        // A state that is waiting for a lost quorum must not delay a stop.
        var isHeld = await _proposing.WaitAsync(options.Times.ElectionTimeout);
        try
        {
            await work();
        }
        finally
        {
            if (isHeld)
            {
                _proposing.Release();
            }
        }
    }
}
