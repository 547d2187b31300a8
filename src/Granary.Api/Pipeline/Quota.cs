using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Api.Usage;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Protos;
using Granary.Protos.Concurrency;
using Granary.Storage.Replicas;

namespace Granary.Api.Pipeline;

/// <summary>
/// Enforces the storage quota. A request that would reach it raises the alarm, which rejects all writes that need space until it is
/// disarmed. Neither side of the comparison is this member's alone: the size is that of the data, and the quota that of the cluster.
/// </summary>
internal sealed partial class Quota(
    Replica replica, ClusterQuota cluster, ReadBarrier barrier, Alarms alarms, LocalMember member, RequestDeadlines deadlines,
    AdaptiveQuota adaptive, TimeProvider time, ILogger<Quota> logger)
{
    // The estimated overhead of a key-value, and the estimated size of a lease.
    private const int KeyValueBytes = 256;
    private const int LeaseBytes = 64;

    // Measuring the store costs more than a write. Between measurements, the estimate falls by the cost of each admitted request.
    private static readonly TimeSpan SizeAge = TimeSpan.FromMilliseconds(100);

    private long _freeBytes = long.MaxValue;

    // Only one of the concurrent requests that find the store full raises the alarm.
    private bool _isRaising;
    private long _measuredAt = long.MinValue;

    /// <summary>The bytes that a request may add to the store.</summary>
    public static long CostOf(IMessage? request) => request switch
    {
        PutRequest put => put.Key.Length + put.Value.Length + KeyValueBytes,
        TxnRequest { Batch: { } batch } => CostOf(batch.Operations),
        TxnRequest txn => Math.Max(CostOf(txn.Success), CostOf(txn.Failure)),
        LeaseGrantRequest => LeaseBytes,
        LockRequest @lock => @lock.Name.Length + KeyValueBytes + LeaseBytes,
        CampaignRequest campaign => campaign.Name.Length + campaign.Value.Length + KeyValueBytes + LeaseBytes,
        ProclaimRequest { Leader: { } leader } proclaim => leader.Key.Length + proclaim.Value.Length + KeyValueBytes,
        _ => 0,
    };

    /// <summary>Takes a request's cost from the estimated free space; false if that would reach the quota.</summary>
    public bool TryAdmit(long cost)
    {
        if (cost == 0)
        {
            return true;
        }

        if (cost >= FreeBytes() && (replica.State.HasAlarm(AlarmType.Nospace) || cost >= Measure()))
        {
            return false;
        }

        Interlocked.Add(ref _freeBytes, -cost);
        return true;
    }

    /// <summary>
    /// Admits a request that <see cref="TryAdmit"/> has rejected, if this member only lagged behind a compaction, or did not know a voter's
    /// larger quota.
    /// </summary>
    /// <exception cref="EtcdException">The store is full.</exception>
    public async Task AdmitOrRaiseAlarm(IMessage request, long cost, RequestDeadline deadline)
    {
        if (adaptive.IsEnabled)
        {
            await adaptive.Admit(request, cost, deadline);
            return;
        }

        if (!replica.State.HasAlarm(AlarmType.Nospace))
        {
            await barrier.Pass(deadline);
            await cluster.Refresh();
            if (TryAdmit(cost))
            {
                return;
            }

            // The other members may know a larger quota of a voter that is down, and must keep accepting writes.
            if (cluster.IsComplete)
            {
                // The alarm is the server's own write, which the caller must not cancel.
                await deadlines.Run(RaiseAlarm, CancellationToken.None);
            }
        }

        throw new EtcdException(EtcdError.NoSpace);
    }

    private async ValueTask RaiseAlarm(RequestDeadline deadline)
    {
        if (!replica.State.HasAlarm(AlarmType.Nospace) && Interlocked.Exchange(ref _isRaising, true) is false)
        {
            try
            {
                var inUseBytes = replica.Sizes.InUseBytes(replica.Store.SizeBytes);
                Log.Exceeded(logger, inUseBytes, cluster.ReportedBytes, LargestPrefixes.Describe(replica.Sizes));
                await alarms.Raise(member.Id, AlarmType.Nospace, Caller.Server, deadline);
            }
            finally
            {
                Volatile.Write(ref _isRaising, false);
            }
        }
    }

    private long FreeBytes()
    {
        var now = time.GetTimestamp();
        var measured = Interlocked.Read(ref _measuredAt);
        if ((measured == long.MinValue || time.GetElapsedTime(measured, now) > SizeAge)
            && Interlocked.CompareExchange(ref _measuredAt, now, measured) == measured)
        {
            return Measure();
        }

        return Interlocked.Read(ref _freeBytes);
    }

    private long Measure()
    {
        var free = cluster.Bytes is > 0 and var quota ? quota - replica.ChargedBytes(quota) : long.MaxValue;
        Interlocked.Exchange(ref _freeBytes, free);
        return free;
    }

    private static long CostOf(ReadOnlySpan<IMessage> operations)
    {
        var cost = 0L;
        foreach (var operation in operations)
        {
            cost += CostOf(operation);
        }

        return cost;
    }

    private static long CostOf(RepeatedField<RequestOp> branch)
    {
        var cost = 0L;
        foreach (var op in branch)
        {
            cost += op.RequestCase switch
            {
                RequestOp.RequestOneofCase.RequestPut => CostOf(op.RequestPut),
                RequestOp.RequestOneofCase.RequestTxn => CostOf(op.RequestTxn),
                _ => 0,
            };
        }

        return cost;
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Error,
            "The store has {SizeBytes} bytes and its quota is {QuotaBytes}: rejecting writes that need space. " +
            "Delete keys or compact the history, then disarm the alarm. The largest prefixes are {Prefixes}; `granary top` shows more.")]
        public static partial void Exceeded(ILogger logger, long sizeBytes, long quotaBytes, string prefixes);
    }
}
