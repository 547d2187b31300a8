using System.Diagnostics;
using Granary.Client;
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
/// </list>
/// The membership table cannot show that all writers have an index, because a writer need not be a member.
/// </remarks>
internal sealed partial class IndexMaintenance(
    IEnumerable<StateIndex> indexes, IGranaryClient client, IndexKeys keys, StateFollower follower, IndexEntries entries,
    IndexDefinitions definitions, IndexReader reader, IServiceProvider services, ILogger<IndexMaintenance> logger)
    : ILifecycleParticipant<ISiloLifecycle>, IDisposable
{
    private const int ConcurrentRepairs = 64;

    // A tick calls the store only if there is work.
    private static readonly TimeSpan Tick = TimeSpan.FromMilliseconds(100);
    private static readonly Backoff Delays = new(Tick, TimeSpan.FromSeconds(10));

    // A start replays the changes since the record. Without changes it advances too, so that no compaction passes it.
    private static readonly TimeSpan AdvanceInterval = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan IdleInterval = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(1);

    private readonly CancellationTokenSource _stopping = new();
    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private Task? _running;

    public void Participate(ISiloLifecycle observer)
    {
        // Before this silo's row, which silos of 9241692d compare with its declaration.
        observer.Subscribe(nameof(IndexDefinitions), ServiceLifecycleStage.RuntimeGrainServices + 1, Choose);

        // Grains are activated after this stage, and deactivated before it stops.
        observer.Subscribe(nameof(IndexMaintenance), ServiceLifecycleStage.ApplicationServices - 1, Start, Stop);
    }

    public void Dispose() => _stopping.Cancel();

    [LoggerMessage(1, LogLevel.Warning, "Cannot complete the {Index}; retrying: {Reason}{Suppressed}")]
    private static partial void LogFailed(ILogger logger, StateIndex index, string reason, string suppressed);

    [LoggerMessage(2, LogLevel.Information, "The silo waits for the {Index}, which {Obstacle}")]
    private static partial void LogWaiting(ILogger logger, StateIndex index, string obstacle);

    private Task Choose(CancellationToken cancellationToken)
    {
        return Retry(ChooseAll, cancellationToken);

        async Task<IndexRecord[]> ChooseAll()
        {
            var records = await Task.WhenAll(indexes.Select(index => definitions.Choose(index, cancellationToken)));
            await services.GetRequiredService<ReleasedIndexes>().Declare(indexes, cancellationToken);
            return records;
        }
    }

    private async Task Start(CancellationToken cancellationToken)
    {
        await Retry(() => follower.Restart(compacted: 0, cancellationToken), cancellationToken);
        var stopping = _stopping.Token;
        _running = Task.Run(
            () => Task.WhenAll([follower.Run(stopping), .. indexes.Select(Maintain), .. indexes.Select(index => Repeat(index, Repair))]),
            CancellationToken.None);
        await Task.WhenAll(indexes.Select(index => Retry(() => AwaitBuilt(index, cancellationToken), cancellationToken)));
    }

    private Task<T> Retry<T>(Func<Task<T>> step, CancellationToken cancellationToken) =>
        Task.Run(() => StartRetries.Run(step, StartRetries.IsOutageOrShortage, logger, cancellationToken), cancellationToken);

    // The silo joins only when it responds to queries, so that a deployment refuses none. A first build does not delay it.
    private async Task<bool> AwaitBuilt(StateIndex index, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        var progress = new MessageThrottle(TimeProvider.System, AdvanceInterval);
        while (await reader.Inspect(index, cancellationToken) is ({ IsBuilt: true }, { } obstacle, IsBlocked: false))
        {
            if (Stopwatch.GetElapsedTime(start) > StopTimeout && progress.TryPass())
            {
                LogWaiting(logger, index, obstacle);
            }

            await Task.Delay(Tick, cancellationToken);
        }

        return true;
    }

    private async Task Stop(CancellationToken cancellationToken)
    {
        if (_running is null)
        {
            return;
        }

        // The next start then has nothing to replay.
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(StopTimeout);
        Task advancing = Task.WhenAll(
            indexes.Select(index => Task.Run(() => TryAdvance(index, TimeSpan.Zero, timeout.Token), timeout.Token)));
        await advancing.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _stopping.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private Task Maintain(StateIndex index)
    {
        var advances = new MessageThrottle(TimeProvider.System, AdvanceInterval);
        var cleanups = new MessageThrottle(TimeProvider.System, IdleInterval);
        var isComplete = false;
        return Repeat(index, async (_, cancellationToken) =>
        {
            if (!index.Changes.TakeCheck() && isComplete && !advances.TryPass())
            {
                return;
            }

            isComplete = false;
            if (!await TryAdvance(index, AdvanceInterval, cancellationToken))
            {
                await ActivatorUtilities.CreateInstance<IndexPass>(services, index).Run(cancellationToken);
                return;
            }

            (isComplete, index.WasBuilt, index.Changes.Failure) = (true, true, null);
            if (cleanups.TryPass())
            {
                await entries.Duplicates(index, cancellationToken);
                await definitions.DeleteUnused(index, cancellationToken);
            }
        });
    }

    // Returns false if the index needs a pass. All silos advance the record, so each skips one that is recent.
    private async Task<bool> TryAdvance(StateIndex index, TimeSpan minAge, CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(keys.Record(index), cancellationToken: cancellationToken);
        var record = IndexRecord.Of(read.KeyValues.SingleOrDefault());
        var age = (DateTimeOffset.UtcNow - record.UsedAt).Duration();
        var hasChanges = follower.LastChange > record.Revision || minAge == TimeSpan.Zero;
        if (record.Revision >= index.Changes.From && age >= (hasChanges ? minAge : IdleInterval))
        {
            await follower.Reach(read.Revision, isMarked: false, cancellationToken);
            var settled = index.Changes.Settled(follower.Revision);

            // A gap may have opened meanwhile.
            if (record.Revision >= index.Changes.From)
            {
                var advanced = record.WithoutPass() with { Revision = Math.Max(record.Revision, settled), IsBuilt = true };
                await advanced.TrySave(client, keys.Record(index), index, cancellationToken);
            }
        }

        return record.Revision >= index.Changes.From;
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

    private async Task Repeat(StateIndex index, Func<StateIndex, CancellationToken, Task> step)
    {
        var stopping = _stopping.Token;
        for (var failures = 0; ; await Task.Delay(Delays.After(failures + 1), stopping))
        {
            try
            {
                await step(index, stopping);
                failures = 0;
            }
            catch (Exception exception) when (!stopping.IsCancellationRequested)
            {
                failures++;
                index.Changes.Failure = exception.Message;
                if (_failures.TryPass(out var suppressed))
                {
                    LogFailed(logger, index, exception.Message, suppressed);
                }
            }
        }
    }
}
