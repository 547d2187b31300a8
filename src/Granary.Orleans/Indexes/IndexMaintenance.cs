using System.Diagnostics;
using Granary.Client;
using Granary.Orleans.Serialization;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Keeps each index of a silo exact, with any writer of the states.</summary>
/// <remarks>
/// <list type="number">
/// <item>The entries reflect every change up to the revision of the index's record.</item>
/// <item>A silo with the index changes a state and its entries in one txn, which it marks.</item>
/// <item>Each silo follows all changes after the record. An unmarked one makes entries suspect until they are repaired.</item>
/// <item>A query or a claim waits for the follower, and checks the suspects against their states.</item>
/// <item>The record advances only over changes that a follower has seen and repaired. After a gap, an <see cref="IndexPass"/> scans.</item>
/// <item>An <see cref="EntryFollower"/> finds deleted entries, and an <see cref="IndexCheck"/> verifies those of other builds.</item>
/// </list>
/// The membership table cannot show that all writers have an index, because a writer need not be a member.
/// </remarks>
internal sealed partial class IndexMaintenance(
    IEnumerable<StateIndex> indexes, IGranaryClient client, IndexKeys keys, StateFollower follower, EntryFollower entryFollower,
    IndexEntries entries, IndexDefinitions definitions, IndexReader reader, IServiceProvider services, IEnumerable<StateUpgrade> upgrades,
    ILogger<IndexMaintenance> logger)
    : SiloWorker
{
    private const int ConcurrentRepairs = 64;

    // A tick calls the store only if there is work.
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(100);

    // A start replays the changes since the record. Without changes it advances too, so that no compaction passes it.
    private static readonly TimeSpan AdvanceInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly TaskCompletionSource _active = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private bool _isMaintaining;

    public override void Participate(ISiloLifecycle lifecycle)
    {
        StartStep.ChooseIndexes.Run(lifecycle, Choose);
        StartStep.MaintainIndexes.Run(lifecycle, Start, Stop);
        StartStep.CheckIndexes.Run(lifecycle, _ => Task.FromResult(_active.TrySetResult()));
    }

    [LoggerMessage(1, LogLevel.Warning, "Cannot complete the {Index}; retrying: {Reason}{Suppressed}")]
    private static partial void LogFailed(ILogger logger, StateIndex index, string reason, string suppressed);

    [LoggerMessage(2, LogLevel.Information, "The silo waits for the {Index}, which {Obstacle}")]
    private static partial void LogWaiting(ILogger logger, StateIndex index, string obstacle);

    private async Task Choose(CancellationToken cancellationToken)
    {
        foreach (var index in indexes)
        {
            index.Follow(upgrades);
        }

        await Task.WhenAll(indexes.Select(index => Retry(() => ChooseFolder(index), cancellationToken)));
        follower.SetMark(indexes.Select(static index => index.Folder));

        async Task ChooseFolder(StateIndex index)
        {
            (index.Folder, var record) = await definitions.Choose(index, cancellationToken);

            // The entries that were deleted while no silo ran are in the history after the record.
            long[] known = [record.Revision, record.PassRevision, record.ModRevision];
            index.Changes.EntriesRevision = known.First(static revision => revision > 0);
        }
    }

    private async Task Start(CancellationToken cancellationToken)
    {
        await Retry(() => follower.Restart(compacted: 0, cancellationToken), cancellationToken);
        _isMaintaining = true;
        await Begin(stopping => Task.WhenAll([follower.Run(stopping), .. indexes.Select(Maintain)]));
        await Task.WhenAll(indexes.Select(index => Retry(() => AwaitBuilt(index, cancellationToken), cancellationToken)));
    }

    private Task Retry(Func<Task> step, CancellationToken cancellationToken) =>
        Task.Run(() => StartRetries.Run(step, logger, retryTime: null, cancellationToken), cancellationToken);

    // The silo joins only when it responds to queries, so that a deployment refuses none. A full build does not delay it.
    private async Task AwaitBuilt(StateIndex index, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        var progress = new MessageThrottle(TimeProvider.System, AdvanceInterval);
        while (await reader.Inspect(index, cancellationToken) is ({ IsBuilt: true, Revision: > 0 }, var obstacle, IsBlocked: false))
        {
            if (obstacle is null)
            {
                await AwaitDeletedEntries(index, cancellationToken);
                break;
            }

            if (Stopwatch.GetElapsedTime(start) > StopTimeout && progress.TryPass())
            {
                LogWaiting(logger, index, obstacle);
            }

            await Task.Delay(Tick, cancellationToken);
        }
    }

    private async Task AwaitDeletedEntries(StateIndex index, CancellationToken cancellationToken)
    {
        try
        {
            await entryFollower.CatchUp(index, cancellationToken);
        }
        catch (Exception exception) when (exception is IndexNotReadyException or GranaryException { Reason: FailureReason.StoreFull })
        {
            // The silo must start, so that the application can free the store. The follower continues in the background.
            LogFailed(logger, index, exception.Message, suppressed: "");
        }
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        if (!_isMaintaining)
        {
            return;
        }

        // The next start then has nothing to replay.
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(StopTimeout);
        Task advancing = Task.WhenAll(
            indexes.Select(index => Task.Run(() => TryAdvance(index, TimeSpan.Zero, timeout.Token), timeout.Token)));
        await advancing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await End(CancellationToken.None);
    }

    private Task Maintain(StateIndex index)
    {
        var advances = new MessageThrottle(TimeProvider.System, AdvanceInterval);
        var cleanups = new MessageThrottle(TimeProvider.System, IdleInterval);
        var coverage = Coverage.NeedsPass;
        var needsCheck = false;
        return Task.WhenAll(
            Repeat(index, entryFollower.Follow), Repeat(index, Repair), Repeat(index, Advance), Repeat(index, Verify),
            Repeat(index, Check));

        async Task Advance(StateIndex index, CancellationToken cancellationToken)
        {
            if (!index.Changes.TakeCheck() && coverage != Coverage.NeedsPass && !advances.TryPass())
            {
                return;
            }

            coverage = Coverage.NeedsPass;
            coverage = await TryAdvance(index, AdvanceInterval, cancellationToken);
            if (coverage == Coverage.NeedsPass)
            {
                await Create<IndexPass>(index).Run(cancellationToken);
                return;
            }

            (needsCheck, index.Changes.Failure) = (coverage == Coverage.NeedsCheck, null);
            if (cleanups.TryPass())
            {
                await entries.Duplicates(index, cancellationToken);
                await definitions.DeleteUnused(index, cancellationToken);
            }
        }

        async Task Verify(StateIndex index, CancellationToken cancellationToken)
        {
            if (coverage != Coverage.NeedsPass && index.Changes.Unverified is [_, ..] writes)
            {
                await Create<IndexCheck>(index).Verify(writes, cancellationToken);
            }
        }

        async Task Check(StateIndex index, CancellationToken cancellationToken)
        {
            await _active.Task.WaitAsync(cancellationToken);
            if (Interlocked.Exchange(ref needsCheck, false))
            {
                await Create<IndexCheck>(index).Run(cancellationToken);
            }
        }
    }

    private T Create<T>(StateIndex index) => ActivatorUtilities.CreateInstance<T>(services, index, index.Folder);

    // All silos advance the records, so each skips those that are recent.
    private async Task<Coverage> TryAdvance(StateIndex index, TimeSpan minAge, CancellationToken cancellationToken)
    {
        var (folder, changes) = (index.Folder, index.Changes);
        var (record, check, _) = await IndexRecord.Read(client, folder, cancellationToken);
        var coverage = CoverageNow();
        if (coverage != Coverage.NeedsPass && (IsDue(record) || (coverage == Coverage.Complete && IsDue(check))))
        {
            var settled = await entryFollower.CatchUp(index, cancellationToken);
            var verified = check.WithoutPass() with { Revision = Math.Max(check.Revision, changes.Verified(settled)) };

            // A gap may have opened meanwhile.
            coverage = CoverageNow();
            if (coverage != Coverage.NeedsPass)
            {
                var advanced = record.WithoutPass() with { Revision = Math.Max(record.Revision, settled), IsBuilt = true };
                await advanced.TrySave(client, index, folder, cancellationToken, coverage == Coverage.Complete ? verified : null);
            }
        }

        return coverage;

        Coverage CoverageNow()
        {
            if (record.Revision < changes.From)
            {
                return Coverage.NeedsPass;
            }

            return check.Revision < changes.VerifiedFrom ? Coverage.NeedsCheck : Coverage.Complete;
        }

        bool IsDue(IndexRecord stored)
        {
            var hasChanges = follower.LastChange > stored.Revision || minAge == TimeSpan.Zero;
            return (DateTimeOffset.UtcNow - stored.UsedAt).Duration() >= (hasChanges ? minAge : IdleInterval);
        }
    }

    private Task Repair(StateIndex index, CancellationToken cancellationToken)
    {
        var byState = index.Changes.TakePending().GroupBy(suspect => keys.Parse(index, suspect.Entry).State).ToList();
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = ConcurrentRepairs, CancellationToken = cancellationToken };
        return byState is [] ? Task.CompletedTask : Parallel.ForEachAsync(byState, parallel, async (state, token) =>
        {
            string[] values = [.. state.Select(suspect => keys.Parse(index, suspect.Entry).Value)];
            if (await entries.Repair(index, state.Key, values, token) is ({ IsUnreadable: false }, var revision))
            {
                index.Changes.MarkRepaired(state, revision);
            }
        });
    }

    private Task Repeat(StateIndex index, Func<StateIndex, CancellationToken, Task> step)
    {
        var loop = new WorkerLoop(Report) { Interval = Tick, Retries = new(2 * Tick, TimeSpan.FromSeconds(10)) };
        return loop.Run(stopping => step(index, stopping), Stopping);

        void Report(Exception failure)
        {
            index.Changes.Failure = failure.Message;
            if (_failures.TryPass(out var suppressed))
            {
                LogFailed(logger, index, failure.Message, suppressed);
            }
        }
    }

    private enum Coverage
    {
        NeedsPass,

        /// <summary>The index responds, but has entries that this build has not compared.</summary>
        NeedsCheck,
        Complete,
    }
}
