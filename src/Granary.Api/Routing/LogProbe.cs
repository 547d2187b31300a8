using Granary.Mvcc.Auth;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Records;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>Distinguishes a leader whose log is stalled from one that is busy with a long call, such as a large deletion.</summary>
/// <remarks>
/// A leader with a stalled disk normally loses its term, which ends its calls. A single server or a sole voter does not. The probe is a
/// fence of a write that does not exist: it changes nothing, but completes only after the records before it are durable and applied.
/// </remarks>
internal sealed class LogProbe(ILeadership leadership, Replica replica, GrainRouter router, ApiOptions options)
{
    // The IDs of processes are odd. Between silos, zero would mean that the call has no origin.
    private const ulong NoProcess = 2;

    // The log shows no progress within one record, so it gets the time to write the largest request at this rate.
    private const double SlowestBytesPerSecond = 1 << 20;

    private readonly TimeSpan _maxSilence =
        (options.WriteTimeout / 2) + TimeSpan.FromSeconds(options.MaxRequestBytes / SlowestBytesPerSecond);

    private readonly Lock _gate = new();
    private Leader? _leader;
    private Task _probe = Task.CompletedTask;

    // The replica's state when progress was last seen, and the time of that.
    private ReplicaState? _state;
    private long _progressAt;

    /// <summary>Returns whether neither a probe nor the replica has shown progress for too long.</summary>
    public bool IsStalled(Leader leader)
    {
        // Leaders of the earliest releases have no fences.
        if (leadership.IsCluster && !leadership.LogsOrigins)
        {
            return false;
        }

        lock (_gate)
        {
            if (_probe.IsCompleted || !ReferenceEquals(_leader, leader))
            {
                _leader = leader;
                _probe = Task.Run(() => Send(leader));
                _state = null;
            }

            // The log's thread may also be busy with the cleanup of a deletion, which publishes each step.
            var state = replica.State;
            if (!ReferenceEquals(_state, state))
            {
                _state = state;
                _progressAt = options.Time.GetTimestamp();
            }

            return options.Time.GetElapsedTime(_progressAt) >= _maxSilence;
        }
    }

    // An error is a response too. The wait is limited, because the probe or its response may be lost.
    private async Task Send(Leader leader)
    {
        RequestContext.Clear();
        var nonexistent = new WriteOrigin(NoProcess, Sequence: 1, leader.Term);
        Task fence = router.Keyspace(leader).Fence(Caller.Server with { Origin = nonexistent }).AsTask();
        await fence.WaitAsync(2 * _maxSilence, options.Time).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
