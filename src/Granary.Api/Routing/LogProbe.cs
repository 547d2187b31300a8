using Granary.Mvcc.Auth;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>Distinguishes a leader whose log is stalled from one that is busy with a long call, such as a large deletion.</summary>
/// <remarks>
/// A leader with a stalled disk normally loses its term, which ends its calls. A single server or a sole voter does not. The probe is a
/// fence of a write that does not exist: it changes nothing, but completes only after the records before it are durable and applied.
/// </remarks>
internal sealed class LogProbe(ILeadership leadership, GrainRouter router, ApiOptions options)
{
    // The IDs of processes are odd. Between silos, zero would mean that the call has no origin.
    private const ulong NoProcess = 2;

    private readonly Lock _gate = new();
    private (Leader? Leader, long SentAt, Task Call) _latest = (null, 0, Task.CompletedTask);

    /// <summary>Returns whether a probe has waited for half the request timeout. Sends one, unless one is in flight.</summary>
    public bool IsStalled(Leader leader)
    {
        // Leaders of the earliest releases have no fences.
        if (leadership.IsCluster && !leadership.LogsOrigins)
        {
            return false;
        }

        lock (_gate)
        {
            if (_latest.Call.IsCompleted || !ReferenceEquals(_latest.Leader, leader))
            {
                _latest = (leader, options.Time.GetTimestamp(), Task.Run(() => Send(leader)));
            }

            return options.Time.GetElapsedTime(_latest.SentAt) >= options.WriteTimeout / 2;
        }
    }

    // An error is a response too.
    private async Task Send(Leader leader)
    {
        RequestContext.Clear();
        var nonexistent = new WriteOrigin(NoProcess, Sequence: 1, leader.Term);
        Task fence = router.Keyspace(leader).Fence(Caller.Server with { Origin = nonexistent }).AsTask();
        await fence.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
