using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The compare-and-swap loop of one change of the cluster state.</summary>
/// <remarks>
/// An unconfirmed swap can still take effect, until another state has its sequence number. So before the loop reports a refusal, or that
/// nothing needs to change, it swaps in the unchanged state under that number.
/// </remarks>
internal static class ClusterStateChange
{
    /// <summary>Returns the new state.</summary>
    /// <param name="read">Returns the leader and the current state. It throws when the change has taken too long.</param>
    /// <param name="edit">Modifies a copy of the current state, or throws to refuse the change.</param>
    /// <param name="swap">Sends a state to a leader, and returns whether the leader has confirmed it.</param>
    public static async Task<ClusterState> Run(
        Func<Task<(ulong Leader, StateResult Result)>> read,
        Action<ClusterState, StateResult> edit,
        Func<ulong, ClusterState, Task<bool>> swap)
    {
        ClusterState? sent = null;
        ClusterState? edited = null;
        while (true)
        {
            var (leader, current) = await read();
            if (current.Cluster.Equals(edited))
            {
                // Only the confirmation was lost. The edit could refuse to be repeated.
                return edited!;
            }

            var isSwapPending = sent?.Sequence > current.Cluster.Sequence;
            var next = current.Cluster.Clone();
            try
            {
                edit(next, current);
            }
            catch when (isSwapPending)
            {
                // The caller's results are now those of the refused edit.
                edited = null;
                if (await Send(leader, current.Cluster.Clone()))
                {
                    throw;
                }

                continue;
            }

            edited = next;
            var isSettled = !isSwapPending && next.Equals(current.Cluster);
            if (isSettled || await Send(leader, next))
            {
                return next;
            }
        }

        Task<bool> Send(ulong leader, ClusterState state)
        {
            state.Sequence++;
            sent = state;
            return swap(leader, state);
        }
    }
}
