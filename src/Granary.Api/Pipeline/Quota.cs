using Google.Protobuf;
using Google.Protobuf.Collections;
using Granary.Api.Routing;
using Granary.Api.Usage;
using Granary.Mvcc.Auth;
using Granary.Protos;
using Granary.Protos.Concurrency;
using Granary.Storage.Replicas;

namespace Granary.Api.Pipeline;

/// <summary>
/// Enforces the storage quota. A request that would reach it raises the alarm, which rejects all writes that need space until it is disarmed.
/// </summary>
internal sealed partial class Quota(
    Replica replica, Alarms alarms, LocalMember member, ApiOptions options, TimeProvider time, ILogger<Quota> logger)
{
    // The estimated overhead of a key-value, and the estimated size of a lease.
    private const int KeyValueBytes = 256;
    private const int LeaseBytes = 64;

    // Measuring the store costs more than a write. Between measurements, the estimate grows by the cost of each admitted request.
    private static readonly TimeSpan SizeAge = TimeSpan.FromMilliseconds(100);

    private long _sizeBytes;

    // Only one of the concurrent requests that find the store full raises the alarm.
    private bool _isRaising;
    private long _measuredAt = long.MinValue;

    /// <summary>The bytes that a request may add to the store.</summary>
    public static long CostOf(IMessage? request) => request switch
    {
        PutRequest put => put.Key.Length + put.Value.Length + KeyValueBytes,
        TxnRequest txn => Math.Max(CostOf(txn.Success), CostOf(txn.Failure)),
        LeaseGrantRequest => LeaseBytes,
        LockRequest @lock => @lock.Name.Length + KeyValueBytes + LeaseBytes,
        CampaignRequest campaign => campaign.Name.Length + campaign.Value.Length + KeyValueBytes + LeaseBytes,
        ProclaimRequest { Leader: { } leader } proclaim => leader.Key.Length + proclaim.Value.Length + KeyValueBytes,
        _ => 0,
    };

    /// <summary>Adds a request's cost to the estimated size of the store; false if that would reach the quota.</summary>
    public bool TryAdmit(long cost)
    {
        if (cost == 0 || options.QuotaBackendBytes <= 0)
        {
            return true;
        }

        if (SizeBytes() + cost >= options.QuotaBackendBytes
            && (replica.State.HasAlarm(AlarmType.Nospace) || Measure() + cost >= options.QuotaBackendBytes))
        {
            return false;
        }

        Interlocked.Add(ref _sizeBytes, cost);
        return true;
    }

    /// <summary>Raises the NOSPACE alarm, unless it is active or another request is raising it.</summary>
    public async Task RaiseAlarm()
    {
        if (!replica.State.HasAlarm(AlarmType.Nospace) && Interlocked.Exchange(ref _isRaising, true) is false)
        {
            try
            {
                Log.Exceeded(logger, Interlocked.Read(ref _sizeBytes), options.QuotaBackendBytes, LargestPrefixes.Describe(replica.Sizes));
                await alarms.Raise(member.Id, AlarmType.Nospace, Caller.Server);
            }
            finally
            {
                Volatile.Write(ref _isRaising, false);
            }
        }
    }

    private long SizeBytes()
    {
        var now = time.GetTimestamp();
        var measured = Interlocked.Read(ref _measuredAt);
        if ((measured == long.MinValue || time.GetElapsedTime(measured, now) > SizeAge)
            && Interlocked.CompareExchange(ref _measuredAt, now, measured) == measured)
        {
            return Measure();
        }

        return Interlocked.Read(ref _sizeBytes);
    }

    private long Measure()
    {
        // A member that loads a snapshot has two copies for a while. That must not raise the alarm, which would stop the whole cluster.
        var size = replica.Content.SharesStore ? 0 : replica.Store.SizeBytes;
        Interlocked.Exchange(ref _sizeBytes, size);
        return size;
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
            "The store has {SizeBytes} bytes and its quota is {QuotaBytes}: rejecting writes that need space. Compact, defragment, then disarm the alarm. " +
            "The largest prefixes are {Prefixes}; `granary top` shows more.")]
        public static partial void Exceeded(ILogger logger, long sizeBytes, long quotaBytes, string prefixes);
    }
}
