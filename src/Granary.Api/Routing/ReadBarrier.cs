using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Replication;
using Granary.Grains.Tracing;
using Granary.Mvcc.Errors;
using Granary.Replication;
using Granary.Replication.Commits;
using Granary.Replication.Roles;
using Orleans.Runtime;

namespace Granary.Api.Routing;

/// <summary>
/// Makes a linearizable read on a follower wait until the follower has every write that was acknowledged before the read arrived. All waiting reads share one
/// read index request to the leader. A read that arrives while a request is in flight waits for the next one.
/// </summary>
internal sealed class ReadBarrier(
    ILeadership leadership, LeaderConnection connection, LeaderResponses responses, ICommitLog log, StoreGrainFactory grains,
    ApiOptions options)
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(20);

    // A barrier is one round trip to the leader.
    private const long SlowMilliseconds = 100;

    private readonly TimeSpan _timeout = options.WriteTimeout;
    private SharedRounds? _rounds;
    private long _slow;
    private long _failed;

    /// <summary>The number of slow read index requests.</summary>
    public long SlowCount => Interlocked.Read(ref _slow);

    /// <summary>The number of read index requests that timed out.</summary>
    public long FailedCount => Interlocked.Read(ref _failed);

    /// <summary>Returns once local reads are linearizable: they reflect every response that was sent before this call.</summary>
    /// <exception cref="EtcdException">No leader responded in time.</exception>
    public ValueTask Pass(CancellationToken cancellationToken) => leadership.IsCluster ? PassInCluster(cancellationToken) : default;

    private static bool IsLeaderGone(Exception exception) =>
        exception is OrleansException or TimeoutException or OperationCanceledException
        || (exception is EtcdException rejection && rejection.Error == EtcdError.LeaderChanged);

    private async ValueTask PassInCluster(CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("read barrier");
        if (leadership.Leader.IsLocal && await TryConfirmLocal(cancellationToken))
        {
            return;
        }

        try
        {
            var rounds = _rounds ?? LazyInitializer.EnsureInitialized(ref _rounds, () => new SharedRounds(ReadIndex));
            await rounds.Join().WaitAsync(_timeout, options.Time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // Waiting for the previous request also counts toward this read's timeout.
            throw new EtcdException(EtcdError.Timeout);
        }
    }

    private async ValueTask<bool> TryConfirmLocal(CancellationToken cancellationToken)
    {
        try
        {
            await log.ConfirmLeadership(cancellationToken);
            return true;
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.LeaderChanged)
        {
            return false;
        }
    }

    private async Task ReadIndex()
    {
        using var timeout = new CancellationTokenSource(_timeout, options.Time);
        var start = options.Time.GetTimestamp();
        try
        {
            while (!await TryReadIndex(timeout.Token))
            {
                await Task.Delay(RetryInterval, options.Time, timeout.Token);
            }
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            Interlocked.Increment(ref _failed);
            throw new EtcdException(EtcdError.Timeout);
        }

        if (options.Time.GetElapsedTime(start).TotalMilliseconds > SlowMilliseconds)
        {
            Interlocked.Increment(ref _slow);
        }
    }

    private async Task<bool> TryReadIndex(CancellationToken timeout)
    {
        var leader = await leadership.WaitForLeader(timeout);
        if (leader.IsLocal)
        {
            return await TryConfirmLocal(timeout);
        }

        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout, connection.TokenOf(leader));
        try
        {
            var grain = grains.GetGrain<IReplicationGrain>(KeyRangeGrainKey.OfKeyspace(leader.Term));
            var over = either.Token;
            var index = await responses.Hedge(leader, _ => grain.ReadIndex(over), over);
            await leadership.WaitForApplied(new RecordIndex(index), either.Token);
            return true;
        }
        catch (Exception exception) when (!timeout.IsCancellationRequested && IsLeaderGone(exception))
        {
            // A read changes nothing, so it is safe to retry on the next leader.
            leadership.ReportUnreachable(leader);
            return false;
        }
    }
}
