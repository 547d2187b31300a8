using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Orleans.Indexes;

/// <summary>Reads entries, but only if this silo knows which of them are suspect at the revision of the read.</summary>
internal sealed partial class IndexReader(
    IGranaryClient client, IndexKeys keys, StateFollower follower, StoredStates states, IndexEntries entries, IndexDefinitions definitions,
    ILogger<IndexReader> logger)
{
    // It covers the build of a small index, and a follower that lags. A claim also outlasts the lock of a builder that was killed.
    private static readonly TimeSpan WaitTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan ClaimWaitTime = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };
    private static readonly RangeOptions CountOnly = new() { CountOnly = true };

    // Concurrent queries share a txn, and so the reads that show whether the index is complete.
    private readonly ConcurrentDictionary<IndexFolder, Reads> _reads = new();

    // For a caller that needs only the revision and the suspects. One key costs the store much less than a range.
    private Operation NoEntries => field ??= Op.Range(keys.Mark, CountOnly);

    /// <summary>Reads a range of entries, whose keys start below the folder of the index's definition.</summary>
    /// <exception cref="IndexNotReadyException">The index may be incomplete.</exception>
    public Task<IndexRead> Read(StateIndex index, KeyRange range, RangeOptions options, CancellationToken cancellationToken) =>
        Read(index, range, options, corrected: null, WaitTime, cancellationToken);

    /// <summary>The same without waiting for the index. Returns null if that may be incomplete.</summary>
    public async Task<IndexRead?> TryRead(StateIndex index, KeyRange range, RangeOptions options, CancellationToken cancellationToken)
    {
        try
        {
            return await Read(index, range, options, corrected: null, TimeSpan.Zero, cancellationToken);
        }
        catch (IndexNotReadyException)
        {
            return null;
        }
    }

    /// <summary>Returns the suspect entries of a unique value, and none of the stored ones.</summary>
    /// <param name="index">The index.</param>
    /// <param name="value">The encoded value.</param>
    /// <param name="corrected">The key of the claimant, if its write replaces a state that the index cannot take.</param>
    /// <param name="token">A token that cancels the read.</param>
    /// <exception cref="IndexNotReadyException">Another state may have the value, although the index does not show it.</exception>
    public Task<IndexRead> ReadSuspects(StateIndex index, string value, Bytes? corrected, CancellationToken token) =>
        Read(index, KeyRange.Prefix(IndexFolder.EntriesFolder + value), options: null, corrected, ClaimWaitTime, token);

    public async Task<IndexStatus> StatusOf(StateIndex index, CancellationToken cancellationToken)
    {
        var (record, obstacle, _) = await Inspect(index, cancellationToken);
        obstacle = await states.MoveObstacle(cancellationToken) is { } move ? $"is not ready, because {move}" : obstacle;
        var duplicates = record.ModRevision > 0 ? await entries.Duplicates(index, cancellationToken) : [];
        var description = obstacle ?? (duplicates is [] ? "is complete." : "is complete, but several states have the same value.");
        return new IndexStatus(obstacle is null, $"The {index} {description}", duplicates);
    }

    /// <summary>Returns the index's record, why the index does not respond if so, and whether waiting would not help.</summary>
    public async Task<(IndexRecord Record, string? Obstacle, bool IsBlocked)> Inspect(StateIndex index, CancellationToken cancellationToken)
    {
        while (true)
        {
            var folder = index.Folder;
            var listing = await ReadsOf(folder).Run(NoEntries, keys.Mark, cancellationToken);
            var obstacle = await ObstacleOf(index, listing, WaitTime, corrected: null, cancellationToken);
            if (await IsCurrent(index, folder, listing, cancellationToken))
            {
                var hasFailed = (index.Changes.Failure ?? follower.Failure) is not null;
                return (listing.Record, obstacle?.Reason, hasFailed || obstacle is { IsLasting: true });
            }
        }
    }

    /// <summary>Reports an entry that disagrees with its state, although it is not suspect. All entries are then computed again.</summary>
    public async Task<IndexNotReadyException> Distrust(StateIndex index, IndexRead read, Bytes state, CancellationToken cancellationToken)
    {
        var grain = states.Parse(state)?.Grain;

        // Another build may need that entry. A folder of its own is the last that a build gets, even if its selector is erratic.
        if (read.Record.Fingerprint != index.OwnFingerprint)
        {
            await definitions.Leave(index, read.Folder, state, cancellationToken);
        }
        else if (await read.Record.Distrusted().TrySave(client, index, read.Folder, cancellationToken) is not null)
        {
            LogDistrusted(logger, index, grain);
        }

        index.Changes.RequestCheck();
        return new IndexNotReadyException($"The {index} is being checked, because an entry does not agree with the state of {grain}.");
    }

    [LoggerMessage(
        1,
        LogLevel.Warning,
        "Checking the whole {Index}, because an entry does not agree with the state of {Grain}. Its selector must depend only on what " +
        "is stored, and no other program may change its keys.")]
    private static partial void LogDistrusted(ILogger logger, StateIndex index, GrainId? grain);

    private async Task<IndexRead> Read(
        StateIndex index, KeyRange range, RangeOptions? options, Bytes? corrected, TimeSpan waitTime, CancellationToken cancellationToken)
    {
        if (await states.MoveObstacle(cancellationToken) is { } move)
        {
            throw new IndexNotReadyException($"The {index} is not ready, because {move}");
        }

        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var folder = index.Folder;
            var stored = folder.Below(range);
            var operation = options is null ? NoEntries : Op.Range(stored, options);
            var listing = await ReadsOf(folder).Run(operation, stored.Key, cancellationToken);
            var obstacle = await ObstacleOf(index, listing, waitTime - Stopwatch.GetElapsedTime(start), corrected, cancellationToken);
            var suspects = obstacle is null ? index.Changes.SuspectsAt(listing.Entries.Revision, stored) : null;
            if (!await IsCurrent(index, folder, listing, cancellationToken))
            {
                continue;
            }

            if (suspects is not null)
            {
                return new IndexRead(folder, listing.Entries, listing.Record, suspects);
            }

            if (obstacle is not null)
            {
                if (obstacle.IsLasting || Stopwatch.GetElapsedTime(start) > waitTime)
                {
                    throw new IndexNotReadyException($"The {index} {obstacle.Reason}");
                }

                await Task.Delay(PollInterval, cancellationToken);
            }
        }
    }

    // What the followers know holds only for the index's current folder.
    private async ValueTask<bool> IsCurrent(StateIndex index, IndexFolder folder, Listing listing, CancellationToken cancellationToken)
    {
        if (listing.IsLeft)
        {
            await definitions.Move(index, folder, cancellationToken);
        }

        return index.Folder == folder;
    }

    private async ValueTask<Obstacle?> ObstacleOf(
        StateIndex index, Listing listing, TimeSpan waitTime, Bytes? corrected, CancellationToken cancellationToken)
    {
        var (record, changes) = (listing.Record, index.Changes);

        // A grain must be able to correct its state while a pass waits for that. All other values have their entries by then.
        var exactUntil = corrected is not null && record.IsScanned ? record.PassRevision : record.Revision;
        if (IsCovered() && follower.Revision < listing.Entries.Revision && !await TryReach(listing, waitTime, cancellationToken))
        {
            var cause = follower.Failure is { } failure ? $": {failure}" : ".";
            return new Obstacle($"has not caught up with the changes of the states{cause}", IsLasting: false);
        }

        if (IsCovered())
        {
            var rejection = changes.RejectionFor(corrected);
            if (corrected is { } own)
            {
                rejection ??= Array.Find(record.Rejected, one => one.Prevents(own))?.Reason;
            }

            return rejection is null ? null : new Obstacle($"is incomplete. {rejection}", IsLasting: true);
        }

        changes.RequestCheck();
        var action = record.IsBuilt ? "checked" : "built";
        if (record.Error is { } error)
        {
            return new Obstacle($"cannot be {action}. {error}", IsLasting: corrected is null);
        }

        var advice = changes.Failure ?? "Try again when it is complete.";
        return new Obstacle($"is being {action}: {record.IndexedStates} states so far. {advice}", IsLasting: false);

        bool IsCovered() => exactUntil >= changes.From && record.IsOf(index);
    }

    private async Task<bool> TryReach(Listing listing, TimeSpan waitTime, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(waitTime > PollInterval ? waitTime : PollInterval);
        try
        {
            await follower.Reach(listing.Entries.Revision, listing.IsMarked, timeout.Token);
            return true;
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return false;
        }
    }

    private Reads ReadsOf(IndexFolder folder) =>
        _reads.TryGetValue(folder, out var reads) ? reads : _reads.GetOrAdd(folder, new Reads(client, folder, keys.Mark));

    /// <param name="Reason">Continues a sentence that starts with the index.</param>
    /// <param name="IsLasting">Whether waiting would not help.</param>
    private sealed record Obstacle(string Reason, bool IsLasting);

    private sealed record Listing(RangeResult Entries, IndexRecord Record, bool IsMarked, bool IsLeft);

    private sealed class Reads
    {
        private readonly IGranaryClient _client;
        private readonly Operation[] _status;
        private readonly BatchQueue<Operation, Listing> _queue;

        // Parsing it for each query would take as long as the read.
        private IndexRecord _record;

        public Reads(IGranaryClient client, IndexFolder folder, Bytes mark)
        {
            _client = client;
            _record = new IndexRecord { Key = folder.Record };
            _status = [Op.Range(folder.Record), Op.Range(mark, KeysOnly), Op.Range(folder.Departure, CountOnly)];
            _queue = new(ReadOne, ReadAll, () => client.Txn().Calls.CallTimeout, TimeProvider.System);
        }

        public ValueTask<Listing> Run(Operation listing, Bytes key, CancellationToken token) =>
            _client.Txn().Then(_status).Then(listing).TryReadLocally() is { } read
                ? new(ListingOf(read, 0))
                : new(_queue.Run(listing, key, 2 * key.Length, token));

        private async Task<Listing> ReadOne(Operation listing, CancellationToken token) => (await ReadAll([listing], token)).Single();

        private async Task<IEnumerable<Listing>> ReadAll(IReadOnlyList<Operation> listings, CancellationToken token)
        {
            var read = await _client.Txn().Then([.. _status, .. listings]).CommitAsync(token);
            return Enumerable.Range(0, listings.Count).Select(position => ListingOf(read, position));
        }

        private Listing ListingOf(TxnResult read, int position)
        {
            var (stored, record) = (read.Results[0].Range!.KeyValues.SingleOrDefault(), _record);
            _record = record = record.ModRevision == stored?.ModRevision ? record : IndexRecord.Of(record.Key, stored);
            var isMarked = read.Results[1].Range!.KeyValues.SingleOrDefault()?.ModRevision == read.Revision;
            var isLeft = read.Results[2].Range!.Count > 0;
            return new Listing(read.Results[_status.Length + position].Range! with { Revision = read.Revision }, record, isMarked, isLeft);
        }
    }
}

/// <param name="Folder">The folder that was read.</param>
/// <param name="Entries">The stored entries.</param>
/// <param name="Record">The index's record at the same revision.</param>
/// <param name="Suspects">The entries of the range that may be missing or outdated at that revision.</param>
internal sealed record IndexRead(IndexFolder Folder, RangeResult Entries, IndexRecord Record, Bytes[] Suspects);
