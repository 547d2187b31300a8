using System.Collections.Concurrent;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Repairs the entries of all states that are newer than an index's record, when no follower has seen their changes.</summary>
/// <remarks>
/// The record has its position, so it resumes. It continues after a state that the index cannot take, but ends only when all such states
/// have been corrected.
/// </remarks>
internal sealed partial class IndexPass(
    StateIndex index, IndexFolder folder, IEnumerable<StateIndex> all, IGranaryClient client, IndexKeys keys, IndexEntries entries,
    StoredStates states, StateContents contents, CoveredStates covered, EntryFollower follower, ILogger<IndexPass> logger)
{
    // The record lists this many. If there are more, the pass searches again when half of those are corrected.
    private const int MaxRejected = 32;

    private readonly IndexScan _scan = new(index, folder, client, keys, covered);
    private readonly ConcurrentQueue<RejectedState> _rejected = new();
    private bool _mayHaveEntries;

    public static string Remedy(GrainId grain, string error) => $"Change or clear the state of {grain}, or change the index. {error}";

    /// <summary>Returns when a pass has ended or none is needed, or if another silo is at work.</summary>
    /// <exception cref="InvalidOperationException">All other states are indexed, but some need a correction.</exception>
    public Task Run(CancellationToken cancellationToken) => _scan.RunLocked(folder.Lock, () => Scan(cancellationToken), cancellationToken);

    [LoggerMessage(1, LogLevel.Information, "{Action} the {Index}: {Count} states so far.")]
    private static partial void LogProgress(ILogger logger, string action, StateIndex index, long count);

    [LoggerMessage(2, LogLevel.Information, "The {Index} is built, from {Count} states.")]
    private static partial void LogBuilt(ILogger logger, StateIndex index, long count);

    private async Task Scan(CancellationToken cancellationToken)
    {
        var (record, check, revision) = await IndexRecord.Read(client, folder, cancellationToken);
        if (record.Revision >= index.Changes.From)
        {
            return;
        }

        var wasBuilt = record.IsBuilt;
        _mayHaveEntries = wasBuilt || record.Error is not null;

        // A pass that waits for a correction must not hold up the changes that this silo has missed since.
        var isNew = record.PassRevision == 0 || (record.IsScanned && record.PassRevision < index.Changes.From);
        if (isNew)
        {
            record = record.WithoutPass() with { PassRevision = revision, IndexedStates = 0 };
        }

        // What this build computes needs no check.
        var replacesCheck = isNew && check.Revision >= record.Revision;
        var progress = new MessageThrottle(TimeProvider.System, TimeSpan.FromSeconds(10));
        var isEnded = false;
        while (!isEnded)
        {
            // The record is stored before the first entry, so that a drop of the index makes the next write of the record fail.
            if (await record.TrySave(client, index, folder, cancellationToken) is not { } saved)
            {
                return;
            }

            if (!saved.IsScanned && (!wasBuilt || saved.IndexedStates > 0) && progress.TryPass())
            {
                LogProgress(logger, wasBuilt ? "Checking" : "Building", index, saved.IndexedStates);
            }

            (record, isEnded) = saved.IsScanned ? await Review(saved, cancellationToken) : await ScanPage(saved, cancellationToken);
        }

        record = await Finish(record, cancellationToken);
        var verified = check.WithoutPass() with { Revision = index.Changes.Verified(record.Revision) };
        var finished = await record.TrySave(client, index, folder, cancellationToken, replacesCheck ? verified : null);
        if (!wasBuilt && finished is { IsBuilt: true })
        {
            LogBuilt(logger, index, finished.IndexedStates);
        }
    }

    private async Task<(IndexRecord Record, bool IsEnded)> ScanPage(IndexRecord record, CancellationToken cancellationToken)
    {
        _rejected.Clear();
        var position = record.ResumeKey ?? record.NextKey;
        var (next, count) = await _scan.VisitPage(
            position, record.Revision, (state, values) => Repair(state, values, cancellationToken), cancellationToken);
        record = WithRejected(record, [.. record.Rejected, .. _rejected]) with { IndexedStates = record.IndexedStates + count };
        if (record.Rejected is [])
        {
            return (record with { NextKey = next }, IsEnded: next is null);
        }

        return (record with { ResumeKey = next, IsScanned = next is null }, IsEnded: false);
    }

    private async Task<(IndexRecord Record, bool IsEnded)> Review(IndexRecord record, CancellationToken cancellationToken)
    {
        _rejected.Clear();
        _mayHaveEntries = true;
        await _scan.InWindows([.. record.Rejected], state => Repair(state.Key, values: null, cancellationToken));
        if (record.HasMoreRejected && _rejected.Count < MaxRejected / 2)
        {
            return (WithRejected(record with { IsScanned = false, HasMoreRejected = false }, []), IsEnded: false);
        }

        if (_rejected.IsEmpty)
        {
            return (record, IsEnded: true);
        }

        var blocked = WithRejected(record, [.. _rejected]);
        if (blocked.Error != record.Error || blocked.Rejected.Length != record.Rejected.Length)
        {
            await blocked.TrySave(client, index, folder, cancellationToken);
        }

        throw new InvalidOperationException(blocked.Error);
    }

    // The unreadable states come first, because they may have any unique value.
    private static IndexRecord WithRejected(IndexRecord record, RejectedState[] rejected)
    {
        var listed = rejected.OrderByDescending(static one => one.IsUnreadable).ThenBy(static one => (Bytes)one.Key).Take(MaxRejected);
        var first = listed.FirstOrDefault();
        return record with
        {
            Rejected = [.. listed],
            HasMoreRejected = record.HasMoreRejected || rejected.Length > MaxRejected,
            Error = first?.Reason,
            BlockingState = first?.Key,
        };
    }

    private async Task<StateValues> Repair(Bytes key, string[]? values, CancellationToken cancellationToken)
    {
        var (state, _) = await entries.Repair(index, key, values ?? (_mayHaveEntries ? [] : null), cancellationToken);
        if (values is null && (state.Error ?? await ExcessOf(key, state, cancellationToken)) is { } error)
        {
            _rejected.Enqueue(new RejectedState(key.ToArray(), Remedy(states.Parse(key)!.Grain, error), state.IsUnreadable));
        }

        return state;
    }

    // The grain could not save such a state again.
    private async Task<string?> ExcessOf(Bytes key, StateValues state, CancellationToken cancellationToken)
    {
        if (state.Values.Count < 2)
        {
            return null;
        }

        var stored = await StoreBatcher.Of(client).Get(key, cancellationToken);
        var values = await contents.ValuesOf([.. all], states.Parse(key)!, stored, revision: 0, cancellationToken);
        var count = values.Sum(static ofIndex => ofIndex.Values.Count);
        return count > StateIndex.MaxValues ? $"It has {count} indexed values, and the limit is {StateIndex.MaxValues}." : null;
    }

    // If this silo has followed the changes since the pass began, the record reaches the present, and so suffices for every silo.
    private async Task<IndexRecord> Finish(IndexRecord record, CancellationToken cancellationToken)
    {
        var settled = await follower.CatchUp(index, cancellationToken);
        var hasFollowed = index.Changes.From <= record.PassRevision;
        return record.WithoutPass() with
        {
            Revision = hasFollowed ? Math.Max(settled, record.PassRevision) : record.PassRevision,
            IsBuilt = record.IsBuilt || hasFollowed,
        };
    }
}
