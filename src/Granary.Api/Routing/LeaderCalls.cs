using System.Diagnostics;
using Granary.Hosting.Configuration;
using Granary.Mvcc.Errors;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>
/// What a request needs in a cluster: finding the leader, confirming leadership for linearizable reads, and timing out when the leader does not respond. A
/// server with its own log needs none of these.
/// </summary>
internal sealed class LeaderCalls(ILeadership leadership, ICommitLog log, ReadBarrier barrier, ServerOptions options)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    private readonly TimeSpan? _timeout = options.WriteTimeout;

    /// <inheritdoc cref="ILeadership.IsLearner"/>
    public bool IsLearner => leadership.IsLearner;

    /// <summary>Returns once local reads are linearizable: they reflect every response that was sent before this call.</summary>
    /// <exception cref="EtcdException">Leadership could not be confirmed in time.</exception>
    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) =>
        leadership.Leader.IsOwn ? log.ConfirmLeadership(cancellationToken) : new(barrier.Pass(cancellationToken));

    /// <inheritdoc cref="ILeadership.WaitForLeader"/>
    public ValueTask<Leader> Reach(CancellationToken cancellationToken) => leadership.WaitForLeader(cancellationToken);

    /// <summary>Awaits the result of a call to the leader.</summary>
    /// <exception cref="EtcdException">The leader's term has ended; the call may still take effect.</exception>
    /// <exception cref="TimeoutException">The leader does not respond; the call may still take effect.</exception>
    public ValueTask<T> Written<T>(Leader leader, ValueTask<T> call) => _timeout is null || call.IsCompletedSuccessfully ? call : Await(leader, call);

    /// <summary>Makes an idempotent call to the leader. If its term ends meanwhile, the call is retried on the next leader, within the write timeout.</summary>
    /// <exception cref="EtcdException">The call was rejected, or no leader was available in time.</exception>
    public async ValueTask<T> Asked<T>(Func<Leader, ValueTask<T>> call, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var leader = await Reach(cancellationToken);
            try
            {
                return await Written(leader, call(leader));
            }
            catch (EtcdException exception) when ((exception.Error == EtcdError.LeaderChanged || exception.OutcomeUnknown) && Stopwatch.GetElapsedTime(start) < _timeout)
            {
                await Task.Delay(RetryInterval, cancellationToken);
            }
        }
    }

    /// <summary>Waits until this member has applied what a call to the leader changed or read, so that the next local read sees it.</summary>
    /// <exception cref="EtcdException">This member is lagging or out of disk space. The call has still taken effect.</exception>
    public ValueTask SeenRevision(Leader leader, long revision, CancellationToken cancellationToken) =>
        leader.IsOwn ? default : Seen(token => leadership.WaitForRevision(revision, token), cancellationToken);

    /// <inheritdoc cref="SeenRevision"/>
    public ValueTask SeenIndex(Leader leader, long index, CancellationToken cancellationToken) =>
        leader.IsOwn ? default : Seen(token => leadership.WaitForApplied(index, token), cancellationToken);

    private async ValueTask Seen(Func<CancellationToken, ValueTask> caught, CancellationToken cancellationToken)
    {
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(_timeout!.Value);
        try
        {
            await caught(deadline.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }
    }

    private async ValueTask<T> Await<T>(Leader leader, ValueTask<T> call)
    {
        var task = call.AsTask();

        // This member's own writes complete or fail by themselves when it loses leadership.
        var over = leader.IsOwn ? CancellationToken.None : leader.Over;
        while (true)
        {
            try
            {
                return await task.WaitAsync(_timeout!.Value, over);
            }
            catch (TimeoutException) when (!task.IsCompleted && ReferenceEquals(leadership.Leader, leader) && leadership.IsLeaderAlive)
            {
                // A slow call may continue for as long as its leader remains the leader.
            }
            catch (OperationCanceledException) when (!task.IsCanceled && over.IsCancellationRequested)
            {
                // A response that arrived at the same moment still counts.
                if (!task.IsCompleted)
                {
                    throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
                }
            }
            catch (OrleansException) when (!leader.IsOwn)
            {
                leadership.ReportUnreachable(leader);
                throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
            }
        }
    }
}
