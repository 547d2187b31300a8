using Granary.Grains.KeyRanges;
using Granary.Grains.Placement;
using Granary.Grains.Subscriptions;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Policies;
using Granary.Platform;
using Granary.Protos;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.Maintenance;

/// <summary>
/// Compacts automatically, in one of etcd's two modes: periodically, to the revision that was current one retention period ago, or by
/// revision, to a fixed number of revisions before the current one. It keeps what subscribers have yet to receive, while the quota allows.
/// </summary>
public sealed partial class AutoCompaction(
    Replica replica, ILeadership leadership, StoreGrainFactory grains, AutoCompactionOptions options, TimeProvider time,
    KeyRangeOptions store, ILogger<AutoCompaction> logger, IHistoryBudget? budget = null) : BackgroundService
{
    private const int SamplesPerInterval = 10;

    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan LongestInterval = TimeSpan.FromHours(1);
    private static readonly TimeSpan ShortestSaveInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan RevisionInterval = TimeSpan.FromMinutes(5);

    // A running subscriber stores its position at least once a minute.
    private static readonly TimeSpan StallTime = TimeSpan.FromMinutes(5);

    private readonly MessageThrottle _fileErrors = new(time, TimeSpan.FromMinutes(10));
    private readonly MessageThrottle _waits = new(time, LongestInterval);

    // The last revision that this service compacted to, so that an idle store is not compacted again.
    private long _compacted;

    // The first revision that could not be compacted because of a subscriber, and when that was.
    private (long Revision, long Timestamp) _postponed;

    /// <summary>The key of the checkpoint for which a compaction is overdue; null if there is none, and on a follower.</summary>
    public string? StalledCheckpoint { get; private set; }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        try
        {
            if (options.RetentionPeriod > TimeSpan.Zero)
            {
                await ByTime(stoppingToken);
            }
            else if (options.RetentionRevisions > 0)
            {
                await ByRevision(stoppingToken);
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The server is stopping.
        }
    }

    /// <summary>Samples the revision several times per interval, and compacts to the latest one that is old enough.</summary>
    private async Task ByTime(CancellationToken stoppingToken)
    {
        var interval = options.RetentionPeriod < LongestInterval ? options.RetentionPeriod : LongestInterval;
        var pause = interval / SamplesPerInterval;
        pause = pause > ShortestPause ? pause : ShortestPause;
        var samples = new RevisionSamples(time);
        UseSampleFile(path => samples.Load(path, replica.State.Revision));
        var nextCompaction = TimeSpan.Zero;
        var nextSave = TimeSpan.Zero;
        while (!stoppingToken.IsCancellationRequested)
        {
            var now = samples.Now;
            samples.Add(replica.State.Revision, replica.State.CompactedRevision);
            var revision = samples.LatestOlderThan(options.RetentionPeriod);

            // A new leader compacts at its next sample, and so does one whose compaction has failed.
            if (now >= nextCompaction && await Compact(revision))
            {
                nextCompaction = now + interval;
            }

            if (now >= nextSave)
            {
                UseSampleFile(samples.Save);
                nextSave = now + ShortestSaveInterval;
            }

            await Task.Delay(pause, time, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        UseSampleFile(samples.Save);
    }

    // Compaction must continue without the file, above all on a full disk.
    private void UseSampleFile(Action<string> use)
    {
        if (store.RevisionSampleFile is not { } path)
        {
            return;
        }

        try
        {
            use(path);
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or FormatException)
        {
            if (_fileErrors.TryPass())
            {
                Log.SampleFileFailed(logger, path, exception.Message);
            }
        }
    }

    private async Task ByRevision(CancellationToken stoppingToken)
    {
        while (true)
        {
            await Task.Delay(RevisionInterval, time, stoppingToken);
            await Compact(replica.State.Revision - options.RetentionRevisions);
        }
    }

    /// <summary>Returns whether it has compacted.</summary>
    private async Task<bool> Compact(long revision)
    {
        // In a cluster, only the leader compacts.
        var leader = leadership.Leader;
        var compacted = Math.Max(0, Math.Max(_compacted, replica.State.CompactedRevision));
        if (!leader.IsLocal || revision <= compacted)
        {
            StalledCheckpoint = null;
            return false;
        }

        revision = LimitToCheckpoints(revision);
        if (revision <= compacted)
        {
            return false;
        }

        try
        {
            await grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(leader.Term))
                .Compact(new CompactionRequest { Revision = revision }, Caller.Server, CancellationToken.None);
        }
        catch (EtcdException exception) when (exception.Error == EtcdError.Compacted)
        {
            // A client has already compacted this revision.
        }
        catch (Exception exception)
        {
            Log.Failed(logger, revision, exception.Message);
            return false;
        }

        _compacted = revision;
        Log.Compacting(logger, revision);
        return true;
    }

    private long LimitToCheckpoints(long revision)
    {
        using var view = replica.View();
        if (new StoredSubscriptions(view).OldestNeeded() is not { } needed || needed.Revision > revision)
        {
            StalledCheckpoint = null;
            return revision;
        }

        if (budget is { AllowsMoreHistory: false })
        {
            StalledCheckpoint = null;
            Log.Overtaking(logger, needed.Key, needed.Revision);
            return revision;
        }

        if (needed.Revision > _postponed.Revision)
        {
            _postponed = (revision, time.GetTimestamp());
        }

        StalledCheckpoint = time.GetElapsedTime(_postponed.Timestamp) >= StallTime ? needed.Key : null;
        if (StalledCheckpoint is not null && _waits.TryPass())
        {
            Log.Waiting(logger, needed.Revision, needed.Key[..(needed.Key.LastIndexOf('/') + 1)]);
        }

        // The events of the compacted revision itself lose their previous key-values.
        return needed.Revision - 1;
    }

    private static partial class Log
    {
        [LoggerMessage(
            4,
            LogLevel.Warning,
            "Compaction waits for a subscriber at revision {Revision}, so history grows and deleted values are not erased. " +
            "Start or repair it; `granary streams` lists the failures. If the subscription was removed, delete the keys under {Prefix}")]
        public static partial void Waiting(ILogger logger, long revision, string prefix);

        [LoggerMessage(5, LogLevel.Warning, "Half of the quota is used, so compaction overtakes the checkpoint {Key} at {Revision}.")]
        public static partial void Overtaking(ILogger logger, string key, long revision);

        [LoggerMessage(1, LogLevel.Information, "Compacting to revision {Revision} according to --auto-compaction-retention.")]
        public static partial void Compacting(ILogger logger, long revision);

        [LoggerMessage(2, LogLevel.Warning, "Automatic compaction to revision {Revision} failed and will be retried: {Reason}")]
        public static partial void Failed(ILogger logger, long revision, string reason);

        [LoggerMessage(3, LogLevel.Warning, "Cannot use {Path}, so a restart delays compaction by up to one retention period: {Reason}")]
        public static partial void SampleFileFailed(ILogger logger, string path, string reason);
    }
}
