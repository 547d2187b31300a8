using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Repairs the entries of all states that are newer than an index's record, when no follower has seen their changes.</summary>
/// <remarks>It scans the entries, and then the states. The record has its position, so it resumes.</remarks>
internal sealed partial class IndexPass(
    StateIndex index, IEnumerable<StateIndex> all, IGranaryClient client, IndexKeys keys, IndexEntries entries, StoredStates states,
    StateContents contents, CoveredStates covered, StateFollower follower, ILogger<IndexPass> logger)
{
    private const int PageSize = 2000;

    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };
    private static readonly TimeSpan LockTime = TimeSpan.FromSeconds(10);

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly ReadWindow _window = new();

    public static string Remedy(GrainId grain, string error) => $"Change or clear the state of {grain}, or change the index. {error}";

    /// <summary>Returns when a pass has ended or none is needed, or if another silo is at work.</summary>
    public async Task Run(CancellationToken cancellationToken)
    {
        // The lock only saves work, because each write of the record is conditional. A full store grants no lease.
        IAsyncDisposable? held = null;
        try
        {
            held = await client.TryLockAsync(keys.BuildLock(index), LockTime, cancellationToken);
            if (held is null)
            {
                return;
            }
        }
        catch (GranaryException exception) when (exception.Reason == FailureReason.StoreFull)
        {
            // The pass runs without the lock.
        }

        await using (held)
        {
            await Scan(cancellationToken);
        }
    }

    [LoggerMessage(1, LogLevel.Information, "{Action} the {Index}: {Count} states so far.")]
    private static partial void LogProgress(ILogger logger, string action, StateIndex index, long count);

    [LoggerMessage(2, LogLevel.Information, "The {Index} is built, from {Count} states.")]
    private static partial void LogBuilt(ILogger logger, StateIndex index, long count);

    private async Task Scan(CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(keys.Record(index), cancellationToken: cancellationToken);
        IndexRecord? record = IndexRecord.Of(read.KeyValues.SingleOrDefault());
        if (record.Revision >= index.Changes.From)
        {
            return;
        }

        var wasBuilt = record.IsBuilt;
        var progress = new MessageThrottle(TimeProvider.System, TimeSpan.FromSeconds(10));
        record = record.PassRevision > 0 ? record : record with { PassRevision = read.Revision, NextKey = null, IndexedStates = 0 };

        // The record is stored before the first entry, so that a drop of the index makes the next write of the record fail.
        while ((record = await record.TrySave(client, keys.Record(index), index, cancellationToken)) is { PassRevision: > 0 })
        {
            if ((!wasBuilt || record.IndexedStates > 0) && progress.TryPass())
            {
                LogProgress(logger, wasBuilt ? "Checking" : "Building", index, record.IndexedStates);
            }

            var isAtStates = record.NextKey is { } next && next.AsSpan().StartsWith(keys.States.Span);
            record = await (isAtStates ? ScanStates(record, cancellationToken) : ScanEntries(record, cancellationToken));
        }

        if (!wasBuilt && record is { IsBuilt: true })
        {
            LogBuilt(logger, index, record.IndexedStates);
        }
    }

    private async Task<IndexRecord> ScanEntries(IndexRecord record, CancellationToken cancellationToken)
    {
        var range = KeyRange.Prefix(keys.Entries(index, ""));
        range = KeyRange.Between(record.NextKey ?? range.Key, range.End);
        var page = await client.RangeAsync(range, KeysOnly with { Limit = PageSize, OmitsCount = true }, cancellationToken);
        var byState = page.KeyValues.Select(entry => keys.Parse(index, entry.Key))
            .GroupBy(static one => one.State, static one => one.Value);
        var outdated = await Task.WhenAll(byState.Select(async state =>
        {
            var read = await _batcher.Write(new StoreWrite(state.Key, 0, Op.Range(state.Key, KeysOnly)), cancellationToken);
            return read.Results[0].Range!.KeyValues is [var stored] && stored.ModRevision <= record.Revision ? null : state;
        }));
        await InWindows([.. outdated.OfType<IGrouping<Bytes, string>>()], async state =>
            (await entries.Repair(index, state.Key, [.. state], cancellationToken)).State);
        return record with { NextKey = (page.HasMore ? page.KeyValues[^1].Key.Successor() : keys.States).ToArray() };
    }

    private async Task<IndexRecord> ScanStates(IndexRecord record, CancellationToken cancellationToken)
    {
        var range = KeyRange.Between(record.NextKey!, KeyRange.Prefix(keys.States).End);
        var (listed, next) = await covered.List(index, range, cancellationToken);
        var changed = listed.FindAll(state => state.ModRevision > record.Revision);
        IndexRecord? blocked = null;
        await InWindows(changed, async listed =>
        {
            var (state, _) = await entries.Repair(index, listed.Key, record.IsBuilt ? [] : null, cancellationToken);
            if ((state.Error ?? await ExcessOf(listed.Key, state, cancellationToken)) is { } reason)
            {
                blocked = record with { Error = Remedy(states.Parse(listed.Key)!.Grain, reason), BlockingState = listed.Key.ToArray() };
            }

            return state;
        });
        if (blocked is not null)
        {
            await blocked.TrySave(client, keys.Record(index), index, cancellationToken);
            throw new InvalidOperationException(blocked.Error);
        }

        var indexed = record.IndexedStates + changed.Count;
        record = record with { NextKey = next?.ToArray(), IndexedStates = indexed, Error = null, BlockingState = null };
        return next is null ? await Finish(record, cancellationToken) : record;
    }

    // The grain could not save such a state again.
    private async Task<string?> ExcessOf(Bytes key, StateValues state, CancellationToken cancellationToken)
    {
        if (state.Values.Count < 2)
        {
            return null;
        }

        var stored = await _batcher.Get(key, cancellationToken);
        var values = await contents.ValuesOf([.. all], states.Parse(key)!, stored, revision: 0, cancellationToken);
        var count = values.Sum(static ofIndex => ofIndex.Values.Count);
        return count > StateIndex.MaxValues ? $"It has {count} indexed values, and the limit is {StateIndex.MaxValues}." : null;
    }

    // If this silo has followed the changes since the pass began, the record reaches the present, and so suffices for every silo.
    private async Task<IndexRecord> Finish(IndexRecord record, CancellationToken cancellationToken)
    {
        var now = await client.RangeAsync(keys.Mark, cancellationToken: cancellationToken);
        await follower.Reach(now.Revision, now.KeyValues.SingleOrDefault()?.ModRevision == now.Revision, cancellationToken);
        var settled = index.Changes.Settled(follower.Revision);
        var hasFollowed = index.Changes.From <= record.PassRevision;
        return record with
        {
            Revision = hasFollowed ? Math.Max(settled, record.PassRevision) : record.PassRevision,
            IsBuilt = record.IsBuilt || hasFollowed,
            PassRevision = 0,
        };
    }

    private async Task InWindows<T>(List<T> items, Func<T, Task<StateValues>> repair)
    {
        for (var at = 0; at < items.Count;)
        {
            var part = items.GetRange(at, Math.Min(_window.Count, items.Count - at));
            _window.Adapt((await Task.WhenAll(part.Select(repair))).Max(static state => state.Bytes));
            at += part.Count;
        }
    }
}
