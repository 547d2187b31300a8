using System.Diagnostics.CodeAnalysis;
using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Routing;
using Granary.Api.Usage;
using Granary.Grains.Maintenance;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Platform;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;

namespace Granary.Api.Pipeline;

/// <summary>The quota of the adaptive compaction mode: it sacrifices history before it rejects a write, and needs no operator.</summary>
/// <remarks>
/// <list type="number">
/// <item>From three quarters of the quota on, the leader compacts the older half of the revisions whenever the free space halves.</item>
/// <item>A write that does not fit repeats that until it fits, so no write rate can outrun the compaction.</item>
/// <item>When only live data remains, writes are rejected without a stored alarm, which would stop <see cref="RestartWrites"/>.</item>
/// </list>
/// </remarks>
[SuppressMessage("Usage", "CA2213", Justification = "Calls may arrive after a stop, and the semaphore has no wait handle.")]
internal sealed partial class AdaptiveQuota(
    Replica replica, ClusterQuota cluster, ILeadership leadership, ReadBarrier barrier, Compactions compactions, Alarms alarms,
    RequestDeadlines deadlines, ApiOptions options, TimeProvider time, ILogger<AdaptiveQuota> logger) : BackgroundService, IHistoryBudget
{
    // A pass compacts the history that existed at its start, while other members write more. Deletions can continue on a full store.
    private const int MaxPasses = 8;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly SemaphoreSlim _compacting = new(1);
    private readonly MessageThrottle _compactionLog = new(time, TimeSpan.FromMinutes(1));
    private readonly MessageThrottle _errorLog = new(time, TimeSpan.FromMinutes(1));

    // The free bytes after the last compaction, and when the store was first found full. They are negative above a lowered quota.
    private long _freeAfterCompaction = long.MaxValue;
    private long _freeWhenFull;

    // The reserve of the restart writes starts at this size. A quota that falls with the disks' free space must not consume it.
    private long _chargedWhenFull;

    public bool IsEnabled => options.CompactsToFit?.Invoke() is true;

    // Without this mode, the history up to the next compaction must fit. A store that is sized for its retention holds twice as much.
    public bool AllowsMoreHistory => IsEnabled || FreeBytes > cluster.ReportedBytes / 2;

    private long FreeBytes => cluster.Bytes is > 0 and var quota ? quota - replica.ChargedBytes(quota) : long.MaxValue;

    /// <summary>Makes space for a request.</summary>
    /// <exception cref="EtcdException">Live data fills the quota.</exception>
    public async Task Admit(IMessage request, long cost, RequestDeadline deadline)
    {
        // No compaction makes space for it.
        EtcdException.ThrowIf(cluster.Bytes is > 0 and var quota && cost >= quota ? EtcdError.NoSpace : null);
        await barrier.Pass(deadline);
        await _compacting.WaitAsync(deadline.Token);
        try
        {
            await (alarms.IsAtQuota || cost < FreeBytes ? Task.CompletedTask : cluster.Refresh());
            var free = await CompactUntilFits(cost, deadline);
            if (cost >= free)
            {
                var charged = replica.ChargedBytes(cluster.ReportedBytes);
                RecordFull(free, charged);
                var usedReserve = Math.Max(0, charged - _chargedWhenFull);
                EtcdException.ThrowIf(cost + usedReserve > RestartWrites.ReserveFor(request) ? EtcdError.NoSpace : null);
            }

            await Disarm(deadline);
        }
        finally
        {
            _compacting.Release();
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (options.CompactsToFit is not null && !stoppingToken.IsCancellationRequested)
        {
            // A failure, such as a change of the leader, is retried here. A write that needs the space reports its own.
            await deadlines.Run(Review, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.Delay(Interval, time, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    [LoggerMessage(2, LogLevel.Information, "Compacting to revision {Revision} before the retention has passed, to stay within the quota.")]
    private static partial void LogCompacting(ILogger logger, long revision);

    [LoggerMessage(
        3,
        LogLevel.Error,
        "Live data fills the quota of {QuotaBytes} bytes: rejecting writes that need space. Delete keys, or raise --quota-backend-bytes " +
        "(Granary:QuotaBackendBytes in an application). The largest prefixes are {Prefixes}.")]
    private static partial void LogFull(ILogger logger, long quotaBytes, string prefixes);

    private async ValueTask Review(RequestDeadline deadline)
    {
        alarms.IsAtQuota &= IsEnabled;
        if (!IsEnabled || replica.SettledSizeBytes is null || !await _compacting.WaitAsync(TimeSpan.Zero))
        {
            return;
        }

        try
        {
            // A full store gains space by deletions only when they are compacted.
            var isFull = alarms.IsAtQuota || (replica.State.HasAlarm(AlarmType.Nospace) && FreeBytes <= 0);
            _freeAfterCompaction = Math.Max(_freeAfterCompaction, FreeBytes);
            if (isFull || (leadership.Leader.IsLocal && FreeBytes < Math.Min(cluster.ReportedBytes / 4, _freeAfterCompaction / 2)))
            {
                await CompactHalf(deadline);
            }

            alarms.IsAtQuota &= FreeBytes <= Math.Max(0, _freeWhenFull);
            await (FreeBytes > 0 ? Disarm(deadline) : Task.CompletedTask);
        }
        finally
        {
            _compacting.Release();
        }
    }

    // Returns the free bytes that ended the compactions. Measuring again could see other members' writes in the space just reclaimed.
    private async Task<long> CompactUntilFits(long cost, RequestDeadline deadline)
    {
        var passes = alarms.IsAtQuota ? 1 : MaxPasses;
        var last = replica.State.Revision;
        while (true)
        {
            var free = FreeBytes;
            var state = replica.State;
            if (state.CompactedRevision >= last)
            {
                passes--;
                last = state.Revision;
            }

            if (cost < free || passes == 0 || state.CompactedRevision == state.Revision)
            {
                return free;
            }

            await CompactHalf(deadline);
        }
    }

    private async Task CompactHalf(RequestDeadline deadline)
    {
        var state = replica.State;
        var revision = state.Revision - ((state.Revision - state.CompactedRevision) / 2);
        if (revision <= state.CompactedRevision)
        {
            return;
        }

        if (_compactionLog.TryPass())
        {
            LogCompacting(logger, revision);
        }

        try
        {
            await compactions.Compact(new CompactionRequest { Revision = revision }, Caller.Server, deadline);
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.Compacted)
        {
            // Another member was faster.
            await barrier.Pass(deadline);
        }

        _freeAfterCompaction = FreeBytes;
    }

    private void RecordFull(long free, long charged)
    {
        if (!alarms.IsAtQuota)
        {
            (_freeWhenFull, _chargedWhenFull) = (free, charged);
        }

        alarms.IsAtQuota = true;
        if (_errorLog.TryPass())
        {
            LogFull(logger, cluster.ReportedBytes, LargestPrefixes.Describe(replica.Sizes));
        }
    }

    // A member without this mode, or an earlier process, has raised them.
    private async Task Disarm(RequestDeadline deadline)
    {
        foreach (var alarm in replica.State.Alarms.Where(static alarm => alarm.Alarm == AlarmType.Nospace))
        {
            await alarms.Disarm(alarm.MemberID, alarm.Alarm, Caller.Server, deadline);
        }
    }
}
