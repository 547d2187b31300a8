using System.Diagnostics;
using Granary.Grains.Tracing;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Grains.KeyRanges;

/// <summary>Owns the removal of compacted history on this silo: in steps, with pauses, until the replica's compacted revision is reached.</summary>
public sealed partial class CompactionWorker(
    Replica replica, KeyRangeOptions options, TimeProvider time, ILogger<CompactionWorker> logger) : BackgroundService
{
    // How long a compaction waits after it finds the disk full.
    private static readonly TimeSpan FullDiskWait = TimeSpan.FromSeconds(1);

    // How often to check for compactions that were requested through other members.
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly PhysicalCompaction _compaction = new(replica, options.CompactionBatchLimit);
    private readonly SemaphoreSlim _wake = new(1);
    private readonly Lock _gate = new();
    private long _lastDone;

    // Whether the history is removed, but its disk space not yet reclaimed.
    private bool _isReclaiming;

    // Completes with the revision that the current or the next compaction has reached.
    private TaskCompletionSource<long> _finished = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>When the last compaction finished, in Unix seconds; 0 if none has finished since the start.</summary>
    public long LastDone => Interlocked.Read(ref _lastDone);

    /// <summary>Signals that there may be history to remove.</summary>
    public void Wake() => _wake.Release();

    /// <summary>Waits until the history that is compacted now has been removed, and its disk space reclaimed.</summary>
    public async Task Finished(CancellationToken cancellationToken)
    {
        var target = replica.State.CompactedRevision;
        while (true)
        {
            Task<long> finished;
            lock (_gate)
            {
                if (_compaction.IsDone && !_isReclaiming)
                {
                    return;
                }

                finished = _finished.Task;
            }

            if (await finished.WaitAsync(cancellationToken) >= target)
            {
                return;
            }
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (!stoppingToken.IsCancellationRequested)
        {
            try
            {
                await _wake.WaitAsync(CheckInterval, stoppingToken);
                if (!_compaction.IsDone)
                {
                    await Compact(stoppingToken);
                }
            }
            catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception)
            {
                // The next compaction or a restart removes what is left.
                Log.Failed(logger, exception);
            }
        }
    }

    private async Task Compact(CancellationToken stoppingToken)
    {
        using var span = GrainTrace.Source.StartActivity("compaction", ActivityKind.Internal, parentContext: default);
        span?.SetTag("granary.revision", replica.State.CompactedRevision);
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var wait = options.CompactionSleepInterval;
            try
            {
                var target = replica.State.CompactedRevision;
                if (replica.Pin.TryRemove(target) && Step(target))
                {
                    break;
                }
            }
            catch (StoreFullException)
            {
                // The write path reports the full disk. The compaction resumes by itself when there is space.
                wait = FullDiskWait;
            }

            await Task.Delay(wait, time, stoppingToken);
        }

        try
        {
            // It blocks for seconds, which would take a worker from the thread pool. Shutdown does not wait; the store aborts it.
            await Task.Factory.StartNew(_compaction.Reclaim, stoppingToken, TaskCreationOptions.LongRunning, TaskScheduler.Default)
                .WaitAsync(stoppingToken);
        }
        catch (IOException exception)
        {
            // The compacted history is removed regardless. Its disk space is reclaimed as the store rewrites its files.
            Log.NotReclaimed(logger, exception.Message);
        }
        finally
        {
            lock (_gate)
            {
                _isReclaiming = false;
                _finished.TrySetResult(_compaction.DoneRevision);
                _finished = new TaskCompletionSource<long>(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }

        Interlocked.Exchange(ref _lastDone, time.GetUtcNow().ToUnixTimeSeconds());

        // Loading a snapshot also starts a run, even if the store has never been compacted.
        if (_compaction.DoneRevision >= 0)
        {
            Log.Compacted(logger, _compaction.DoneRevision, Stopwatch.GetElapsedTime(start));
        }
    }

    private bool Step(long target)
    {
        lock (_gate)
        {
            var isLastStep = _compaction.Step(target);
            _isReclaiming = isLastStep;
            return isLastStep;
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "Compacted to revision {Revision} in {Elapsed}.")]
        public static partial void Compacted(ILogger logger, long revision, TimeSpan elapsed);

        [LoggerMessage(3, LogLevel.Warning, "Could not reclaim all disk space after the compaction: {Reason}")]
        public static partial void NotReclaimed(ILogger logger, string reason);

        [LoggerMessage(2, LogLevel.Error, "A compaction failed before it finished; the next compaction will complete it.")]
        public static partial void Failed(ILogger logger, Exception exception);
    }
}
