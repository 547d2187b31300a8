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
    IGranaryClient client, IndexKeys keys, StateFollower follower, StoredStates states, IndexEntries entries, ILogger<IndexReader> logger)
{
    // It covers the build of a small index, and a follower that lags.
    private static readonly TimeSpan WaitTime = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };
    private static readonly RangeOptions CountOnly = new() { CountOnly = true };

    // Concurrent queries share a txn, and so the reads that show whether the index is complete.
    private readonly ConcurrentDictionary<StateIndex, Reads> _reads = new();

    // For a caller that needs only the revision and the suspects. One key costs the store much less than a range.
    private Operation NoEntries => field ??= Op.Range(keys.Mark, CountOnly);

    /// <summary>Reads a range of entries.</summary>
    /// <exception cref="IndexNotReadyException">The index may be incomplete.</exception>
    public async Task<IndexRead> Read(StateIndex index, KeyRange range, RangeOptions options, CancellationToken cancellationToken)
    {
        await RequireAllStates(index, cancellationToken);
        return (await Read(index, range, Op.Range(range, options), claimant: null, cancellationToken))!;
    }

    /// <summary>Returns the states that a foreign writer may have given a value. The first build of an index has none.</summary>
    /// <exception cref="IndexNotReadyException">Another state may have the value, although the index does not show it.</exception>
    public async Task<IEnumerable<Bytes>> SuspectedHolders(StateIndex index, string value, Bytes claimant, CancellationToken token)
    {
        await RequireAllStates(index, token);
        var read = await Read(index, KeyRange.Prefix(keys.Entries(index, value)), NoEntries, claimant, token);
        return (read?.Suspects ?? []).Select(entry => keys.Parse(index, entry).State).Where(state => state != claimant);
    }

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
        var listing = await ReadsOf(index).Run(NoEntries, keys.Mark, cancellationToken);
        var obstacle = await ObstacleOf(index, listing, WaitTime, claimant: null, cancellationToken);
        var hasFailed = (index.Changes.Failure ?? follower.Failure) is not null;
        return (listing.Record, obstacle, hasFailed || IsBlocked(index, listing.Record));
    }

    /// <summary>Reports an entry that disagrees with its state, although it is not suspect. A pass then checks the whole index.</summary>
    public async Task<IndexNotReadyException> Distrust(StateIndex index, IndexRead read, Bytes state, CancellationToken cancellationToken)
    {
        var grain = states.Parse(state)?.Grain;
        if (await read.Record.Distrusted().TrySave(client, keys.Record(index), index, cancellationToken) is not null)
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

    private static bool IsBlocked(StateIndex index, IndexRecord record) => (record.Error ?? index.Changes.Rejection) is not null;

    private async ValueTask RequireAllStates(StateIndex index, CancellationToken cancellationToken)
    {
        if (await states.MoveObstacle(cancellationToken) is { } move)
        {
            throw new IndexNotReadyException($"The {index} is not ready, because {move}");
        }
    }

    // Returns null for a claim during the first build.
    private async Task<IndexRead?> Read(
        StateIndex index, KeyRange range, Operation entries, Bytes? claimant, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        while (true)
        {
            var listing = await ReadsOf(index).Run(entries, range.Key, cancellationToken);
            if (claimant is not null && !listing.Record.IsBuilt && !index.WasBuilt)
            {
                return null;
            }

            var obstacle = await ObstacleOf(index, listing, WaitTime - Stopwatch.GetElapsedTime(start), claimant, cancellationToken);
            if (obstacle is null && index.Changes.SuspectsAt(listing.Entries.Revision, range) is { } suspects)
            {
                return new IndexRead(listing.Entries, listing.Record, suspects);
            }

            if (obstacle is not null && (IsBlocked(index, listing.Record) || Stopwatch.GetElapsedTime(start) > WaitTime))
            {
                // The grain whose state blocks a pass must be able to correct it.
                var isOwnFault = claimant is { } own && listing.Record.BlockingState is { } blocking && own == blocking;
                return isOwnFault ? null : throw new IndexNotReadyException($"The {index} {obstacle}");
            }

            await (obstacle is null ? Task.CompletedTask : Task.Delay(PollInterval, cancellationToken));
        }
    }

    private async ValueTask<string?> ObstacleOf(
        StateIndex index, Listing listing, TimeSpan waitTime, Bytes? claimant, CancellationToken cancellationToken)
    {
        var (record, changes) = (listing.Record, index.Changes);
        index.WasBuilt = index.WasBuilt || record.IsBuilt;
        if (IsCovered() && follower.Revision < listing.Entries.Revision && !await TryReach(listing, waitTime, cancellationToken))
        {
            return $"has not caught up with the changes of the states{(follower.Failure is { } failure ? $": {failure}" : ".")}";
        }

        if (IsCovered())
        {
            var mayReplace = claimant is { } own && changes.IsRejected(own);
            return changes.Rejection is { } rejection && !mayReplace ? $"is incomplete. {rejection}" : null;
        }

        changes.RequestCheck();
        var action = record.IsBuilt ? "checked" : "built";
        return record.Error is { } error
            ? $"cannot be {action}. {error}"
            : $"is being {action}: {record.IndexedStates} states so far. {changes.Failure}".TrimEnd();

        bool IsCovered() => record.Revision >= changes.From && record.Fingerprint == index.Fingerprint;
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

    private Reads ReadsOf(StateIndex index) =>
        _reads.TryGetValue(index, out var reads) ? reads : _reads.GetOrAdd(index, new Reads(client, keys.Record(index), keys.Mark));

    private sealed record Listing(RangeResult Entries, IndexRecord Record, bool IsMarked);

    private sealed class Reads
    {
        private readonly IGranaryClient _client;
        private readonly Operation[] _status;
        private readonly BatchQueue<Operation, Listing> _queue;

        // Parsing it for each query would take as long as the read.
        private IndexRecord _record = new();

        public Reads(IGranaryClient client, Bytes record, Bytes mark)
        {
            _client = client;
            _status = [Op.Range(record), Op.Range(mark, KeysOnly)];
            _queue = new(ReadOne, ReadAll, () => client.Txn().Calls.CallTimeout, TimeProvider.System);
        }

        public Task<Listing> Run(Operation listing, Bytes key, CancellationToken token) => _queue.Run(listing, key, 2 * key.Length, token);

        private async Task<Listing> ReadOne(Operation listing, CancellationToken token) => (await ReadAll([listing], token)).Single();

        private async Task<IEnumerable<Listing>> ReadAll(IEnumerable<Operation> listings, CancellationToken token)
        {
            var read = await _client.Txn().Then([.. _status, .. listings]).CommitAsync(token);
            var (stored, record) = (read.Results[0].Range!.KeyValues.SingleOrDefault(), _record);
            _record = record = record.ModRevision == stored?.ModRevision ? record : IndexRecord.Of(stored);
            var isMarked = read.Results[1].Range!.KeyValues.SingleOrDefault()?.ModRevision == read.Revision;
            return read.Results.Skip(_status.Length)
                .Select(result => new Listing(result.Range! with { Revision = read.Revision }, record, isMarked));
        }
    }
}

/// <param name="Entries">The stored entries.</param>
/// <param name="Record">The index's record at the same revision.</param>
/// <param name="Suspects">The entries of the range that may be missing or outdated at that revision.</param>
internal sealed record IndexRead(RangeResult Entries, IndexRecord Record, Bytes[] Suspects);
