using Granary.Grains.KeyRanges;
using Granary.Grains.Tracing;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>
/// Makes the calls that need the leader: it finds the leader, confirms leadership for linearizable reads, and times out if the leader does not respond.
/// A server with its own log is always the leader, so nothing here waits.
/// </summary>
internal sealed class LeaderCalls(ILeadership leadership, ICommitLog log, ReadBarrier barrier, LocalMember member, ApiOptions options)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    private readonly TimeSpan _timeout = options.WriteTimeout;

    /// <summary>Returns once local reads are linearizable: they reflect every response that was sent before this call.</summary>
    /// <exception cref="EtcdException">Leadership could not be confirmed in time.</exception>
    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) =>
        leadership.Leader.IsOwn ? log.ConfirmLeadership(cancellationToken) : new(barrier.Pass(cancellationToken));

    /// <summary>
    /// Makes a write on the leader, at most once. It then waits until this member has the write's revision, so that the next local read sees it, and
    /// completes the response header.
    /// </summary>
    /// <param name="write">Calls the leader's grain. If it returns null, nothing was written, and this method returns null too.</param>
    /// <param name="header">Selects the response's header.</param>
    /// <param name="cancellationToken">The call's cancellation token.</param>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async Task<T> Write<T>(Func<Leader, ValueTask<T>> write, Func<T, ResponseHeader> header, CancellationToken cancellationToken)
    {
        var (response, leader) = await Once(write, cancellationToken);
        if (response is not null)
        {
            if (!leader.IsOwn)
            {
                var revision = header(response).Revision;
                await WaitLocally(token => leadership.WaitForRevision(revision, token), cancellationToken);
            }

            member.Complete(header(response));
        }

        return response;
    }

    /// <summary>Makes a write that has no revision, at most once, and waits until this member has applied the log index that it returns.</summary>
    /// <exception cref="EtcdException">The write was rejected, or its outcome is unknown.</exception>
    public async Task WriteRecord(Func<Leader, ValueTask<long>> write, CancellationToken cancellationToken)
    {
        var (index, leader) = await Once(write, cancellationToken);
        if (!leader.IsOwn)
        {
            await WaitLocally(token => leadership.WaitForApplied(index, token), cancellationToken);
        }
    }

    /// <summary>Makes a call on the leader, at most once, without waiting for this member to apply its effects.</summary>
    /// <exception cref="EtcdException">The call was rejected, or its outcome is unknown.</exception>
    public ValueTask<(T Response, Leader Leader)> Once<T>(Func<Leader, ValueTask<T>> call, CancellationToken cancellationToken) =>
        Retry(call, isIdempotent: false, cancellationToken);

    /// <summary>Makes an idempotent call on the leader. If its term ends meanwhile, the call is retried on the next leader, within the write timeout.</summary>
    /// <exception cref="EtcdException">The call was rejected, or no leader was available in time.</exception>
    public async Task<T> WithRetries<T>(Func<Leader, ValueTask<T>> call, CancellationToken cancellationToken) =>
        (await Retry(call, isIdempotent: true, cancellationToken)).Response;

    private async ValueTask<(T Response, Leader Leader)> Retry<T>(
        Func<Leader, ValueTask<T>> call, bool isIdempotent, CancellationToken cancellationToken)
    {
        var start = options.Time.GetTimestamp();
        while (true)
        {
            var leader = await leadership.WaitForLeader(cancellationToken);
            try
            {
                return (await Call(leader, call), leader);
            }
            catch (EtcdException exception) when (CanRetry(exception, leader) && options.Time.GetElapsedTime(start) < _timeout)
            {
                await Task.Delay(RetryInterval, options.Time, cancellationToken);
            }
        }

        // Another member's rejection may be that of a copy which Orleans resent after the write had taken effect.
        bool CanRetry(EtcdException exception, Leader leader) =>
            exception.OutcomeUnknown ? isIdempotent : exception.Error == EtcdError.LeaderChanged && (isIdempotent || leader.IsOwn);
    }

    // A call to another silo gets an ID, by which the leader detects a duplicate. The ID is in the request context of the calling async method, and ends with it.
    private ValueTask<T> Call<T>(Leader leader, Func<Leader, ValueTask<T>> call)
    {
        ForwardedCalls.Mark(!leader.IsOwn);
        var calling = call(leader);
        return !leadership.IsCluster || calling.IsCompletedSuccessfully ? calling : Await(leader, calling);
    }

    // A timeout means that this member is lagging or out of disk space. The write has still taken effect.
    private async ValueTask WaitLocally(Func<CancellationToken, ValueTask> wait, CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("wait for local apply");
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(_timeout);
        try
        {
            await wait(deadline.Token);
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
                return await task.WaitAsync(_timeout, options.Time, over);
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
