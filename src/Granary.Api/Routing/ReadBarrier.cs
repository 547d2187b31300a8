using Granary.Api.Calls;
using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Replication;
using Granary.Grains.Tracing;
using Granary.Mvcc.Errors;
using Granary.Replication;
using Granary.Replication.Commits;
using Granary.Replication.Roles;

namespace Granary.Api.Routing;

/// <summary>
/// Makes a linearizable read on a follower wait until the follower has every write that was acknowledged before the read arrived. All
/// waiting reads share one read index request to the leader. A read that arrives while a request is in flight waits for the next one.
/// </summary>
internal sealed class ReadBarrier(
    ILeadership leadership, LeaderCalls calls, ICommitLog log, StoreGrainFactory grains, RequestDeadlines deadlines, ApiOptions options)
{
    // A barrier is one round trip to the leader.
    private const long SlowMilliseconds = 100;

    private SharedRounds? _rounds;
    private long _slow;
    private long _failed;

    /// <summary>The number of slow read index requests.</summary>
    public long SlowCount => Interlocked.Read(ref _slow);

    /// <summary>The number of read index requests that timed out.</summary>
    public long FailedCount => Interlocked.Read(ref _failed);

    /// <summary>Returns once local reads are linearizable: they reflect every response that was sent before this call.</summary>
    public ValueTask Pass(RequestDeadline deadline) => leadership.IsCluster ? PassInCluster(deadline.Token) : default;

    private async ValueTask PassInCluster(CancellationToken cancellationToken)
    {
        using var span = GrainTrace.StartWait("read barrier");
        var rounds = _rounds ?? LazyInitializer.EnsureInitialized(ref _rounds, () => new SharedRounds(ReadIndex));
        for (var isLeader = leadership.Leader.IsLocal; ; isLeader = false)
        {
            try
            {
                await (isLeader ? log.ConfirmLeadership(cancellationToken) : new ValueTask(rounds.Join().WaitAsync(cancellationToken)));
                return;
            }
            catch (EtcdException exception) when (exception.Error == EtcdError.LeaderChanged)
            {
                // This member is no longer the leader, and asks the next one.
            }
            catch (RequestExpiredException)
            {
                // The shared request has a deadline so that it does not outlast its reads. This read has more time.
            }
        }
    }

    private async Task ReadIndex()
    {
        var start = options.Time.GetTimestamp();
        try
        {
            await deadlines.Run(deadline => calls.Call(leader => CatchUp(leader, deadline.Token), deadline), CancellationToken.None);
        }
        catch (RequestExpiredException)
        {
            Interlocked.Increment(ref _failed);
            throw;
        }

        if (options.Time.GetElapsedTime(start).TotalMilliseconds > SlowMilliseconds)
        {
            Interlocked.Increment(ref _slow);
        }
    }

    private async ValueTask<bool> CatchUp(Leader leader, CancellationToken cancellationToken)
    {
        if (leader.IsLocal)
        {
            await log.ConfirmLeadership(cancellationToken);
            return true;
        }

        var index = await grains.GetGrain<IReplicationGrain>(KeyRangeGrainKey.OfKeyspace(leader.Term)).ReadIndex(cancellationToken);
        await leadership.WaitForApplied(new RecordIndex(index), cancellationToken);
        return true;
    }
}
