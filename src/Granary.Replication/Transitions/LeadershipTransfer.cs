using Granary.Mvcc.Errors;
using Granary.Replication.Roles;

namespace Granary.Replication.Transitions;

/// <summary>
/// Transfers leadership from this process to a given member. Any thread may request a transfer, and the leader's thread performs it.
/// </summary>
/// <param name="known">The current leader.</param>
/// <param name="timeout">How long the successor may take to become the leader.</param>
internal sealed class LeadershipTransfer(KnownLeader known, TimeSpan timeout)
{
    private readonly Lock _gate = new();
    private TaskCompletionSource<ulong> _requested = NewTerm();

    /// <summary>Completes with the ID of the requested successor.</summary>
    public Task<ulong> Requested => _requested.Task;

    /// <summary>Called when this process starts a term. A request from the previous term is either complete or obsolete.</summary>
    public void BeginTerm()
    {
        lock (_gate)
        {
            if (_requested.Task.IsCompleted)
            {
                _requested = NewTerm();
            }
        }
    }

    /// <summary>Requests the transfer, and waits until the next term has a leader.</summary>
    /// <exception cref="EtcdException">This process is not the leader, the successor did not take over in time, or another member
    /// did.</exception>
    public async Task Run(ulong successor, CancellationToken cancellationToken)
    {
        var before = known.Leader;
        EtcdException.ThrowIf(before.IsLocal ? null : EtcdError.NotLeader);
        lock (_gate)
        {
            _requested.TrySetResult(successor);
        }

        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(timeout);
        try
        {
            while (known.Leader is var leader && leader.Term == before.Term)
            {
                await known.Changed(leader, deadline.Token);
            }
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new EtcdException(EtcdError.Timeout);
        }

        EtcdException.ThrowIf(known.Leader.MemberId == successor ? null : EtcdError.Timeout);
    }

    private static TaskCompletionSource<ulong> NewTerm() => new(TaskCreationOptions.RunContinuationsAsynchronously);
}
