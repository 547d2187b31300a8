using System.Diagnostics;
using Granary.Log.Commits;
using Granary.Mvcc.Errors;
using Granary.Server.Configuration;
using Orleans.Runtime;

namespace Granary.Server.Facade;

/// <summary>
/// What a request needs in a cluster: finding the leader, confirming leadership for linearizable reads, and timing out when the leader does not respond. A
/// server with its own log needs none of these.
/// </summary>
internal sealed class Leading(ILeadership leadership, ICommitLog log, ReadBarrier barrier, ServerOptions options)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    private readonly TimeSpan? _patience = options.WriteTimeout;

    /// <inheritdoc cref="ILeadership.IsLearner"/>
    public bool IsLearner => leadership.IsLearner;

    /// <summary>Returns once local reads are linearizable: they reflect every response that was sent before this call.</summary>
    /// <exception cref="EtcdException">Leadership could not be confirmed in time.</exception>
    public ValueTask Prove(CancellationToken cancellationToken) =>
        leadership.Leader.IsOwn ? log.Prove(cancellationToken) : new(barrier.Pass(cancellationToken));

    /// <inheritdoc cref="ILeadership.Reachable"/>
    public ValueTask<Leader> Reach(CancellationToken cancellationToken) => leadership.Reachable(cancellationToken);

    /// <summary>Awaits the result of a call to the leader.</summary>
    /// <exception cref="EtcdException">The leader's term has ended; the call may still take effect.</exception>
    /// <exception cref="TimeoutException">The leader does not respond; the call may still take effect.</exception>
    public ValueTask<T> Written<T>(Leader leader, ValueTask<T> call) => _patience is null || call.IsCompletedSuccessfully ? call : Await(leader, call);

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
            catch (EtcdException exception) when ((exception.Error == EtcdError.LeaderChanged || exception.OutcomeUnknown) && Stopwatch.GetElapsedTime(start) < _patience)
            {
                await Task.Delay(RetryInterval, cancellationToken);
            }
        }
    }

    /// <summary>Waits until this member has applied what a call to the leader changed or read, so that the next local read sees it.</summary>
    /// <exception cref="EtcdException">This member is lagging or out of disk space. The call has still taken effect.</exception>
    public ValueTask SeenRevision(Leader leader, long revision, CancellationToken cancellationToken) =>
        leader.IsOwn ? default : Seen(token => leadership.CaughtRevision(revision, token), cancellationToken);

    /// <inheritdoc cref="SeenRevision"/>
    public ValueTask SeenIndex(Leader leader, long index, CancellationToken cancellationToken) =>
        leader.IsOwn ? default : Seen(token => leadership.Caught(index, token), cancellationToken);

    private async ValueTask Seen(Func<CancellationToken, ValueTask> caught, CancellationToken cancellationToken)
    {
        using var tooLate = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        tooLate.CancelAfter(_patience!.Value);
        try
        {
            await caught(tooLate.Token);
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
                return await task.WaitAsync(_patience!.Value, over);
            }
            catch (TimeoutException) when (!task.IsCompleted && ReferenceEquals(leadership.Leader, leader) && leadership.IsHeard)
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
                leadership.NotReached(leader);
                throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
            }
        }
    }
}
