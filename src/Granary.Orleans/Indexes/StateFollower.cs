using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Indexes;

/// <summary>Watches all states of the service, and finds the entries that the writes without an index's mark have made suspect.</summary>
/// <remarks>A deletion has no mark, because a full store rejects every txn with a put.</remarks>
internal sealed partial class StateFollower(
    IEnumerable<StateIndex> indexes, IGranaryClient client, IndexKeys keys, StoredStates states, StateContents contents,
    ILogger<StateFollower> logger)
{
    private const int ConcurrentReads = 32;

    // While an index has more, the follower waits for their repair, and queries wait for the follower.
    private const int MaxPendingSuspects = 20_000;

    private static readonly Backoff Delays = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(2));

    private readonly StateIndex[] _indexes = [.. indexes];
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly Lock _gate = new();
    private long _revision;
    private TaskCompletionSource? _advanced;
    private Task<TxnResult>? _marking;

    // The indexes that the last mark lacks.
    private (Bytes Mark, StateIndex[] Indexes) _unmarked = (default, [.. indexes]);

    /// <summary>The revision up to which each index has all foreign changes.</summary>
    public long Revision => Interlocked.Read(ref _revision);

    /// <summary>The revision of the last change of a state that it has seen.</summary>
    public long LastChange { get; private set; }

    /// <summary>Why the watch does not advance; null if it does.</summary>
    public string? Failure { get; private set; }

    /// <summary>The mark of this silo's writes. Its indexes must have their IDs.</summary>
    public WriteMark Mark => field ??= new WriteMark(keys.Mark, string.Join(' ', _indexes.Select(keys.TagOf)));

    /// <summary>Moves to the oldest record that the history reaches. An index with an older one needs a pass.</summary>
    public async Task<long> Restart(long compacted, CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(keys.Mark, cancellationToken: cancellationToken);
        var records = await Task.WhenAll(_indexes.Select(index => _batcher.Get(keys.Record(index), cancellationToken)));
        var start = records.Select(static record => IndexRecord.Of(record).Revision)
            .Where(revision => revision > 0 && revision >= compacted)
            .Append(read.Revision)
            .Min();
        Array.ForEach(_indexes, index => index.Changes.Restart(start));
        lock (_gate)
        {
            _marking = null;
        }

        Advance(start);
        return start;
    }

    /// <summary>Follows until it is canceled.</summary>
    public async Task Run(CancellationToken cancellationToken)
    {
        long? compacted = null;
        for (var failures = 0; ;)
        {
            try
            {
                await (compacted is { } floor ? Restart(floor, cancellationToken) : Task.CompletedTask);
                compacted = null;
                var options = WatchOptions.After(Revision) with { ReportProgress = true };
                await foreach (var update in client.WatchAsync(KeyRange.Prefix(keys.States), options, cancellationToken))
                {
                    await Take(update.Events, cancellationToken);
                    (failures, Failure) = (0, null);
                    Advance(update.Revision);
                }
            }
            catch (CompactedException exception)
            {
                compacted = exception is StoreResetException ? 0 : Math.Max(exception.CompactRevision, Revision + 1);
            }
            catch (Exception exception) when (!cancellationToken.IsCancellationRequested)
            {
                Failure = exception.Message;
                if (_failures.TryPass(out var suppressed))
                {
                    LogFailed(logger, exception.Message, suppressed);
                }

                await Task.Delay(Delays.After(++failures), cancellationToken);
            }
        }
    }

    /// <summary>Waits until the follower has reached a revision of the store.</summary>
    /// <param name="revision">The revision.</param>
    /// <param name="isMarked">Whether that revision has a mark. Otherwise it may have no event, so a mark is put after it.</param>
    /// <param name="cancellationToken">A token that ends the wait.</param>
    public async Task Reach(long revision, bool isMarked, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task advanced;
            Task? marking = null;
            lock (_gate)
            {
                if (_revision >= revision)
                {
                    return;
                }

                advanced = (_advanced ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
                if (!isMarked && !(_marking is { IsCompletedSuccessfully: true } && _marking.Result.Revision >= revision))
                {
                    marking = _marking = _marking is { IsCompleted: false } ? _marking : Task.Run(PutMark, CancellationToken.None);
                }
            }

            await await Task.WhenAny(advanced, marking ?? advanced).WaitAsync(cancellationToken);
        }

        // Progress requests would need no write, but some versions of etcd respond to them before the events.
        Task<TxnResult> PutMark() => _batcher.Write(new StoreWrite(keys.Mark, ValueBytes: 0) { Mark = Mark }, CancellationToken.None);
    }

    [LoggerMessage(1, LogLevel.Warning, "The indexes cannot follow the changes of the states; retrying: {Reason}{Suppressed}")]
    private static partial void LogFailed(ILogger logger, string reason, string suppressed);

    private void Advance(long revision)
    {
        lock (_gate)
        {
            Interlocked.Exchange(ref _revision, revision);
            _advanced?.SetResult();
            _advanced = null;
        }
    }

    private async Task Take(IReadOnlyList<WatchEvent> events, CancellationToken cancellationToken)
    {
        List<Change> changes = [];
        var hasRejected = Array.Exists(_indexes, static index => index.Changes.HasRejected);
        for (int first = 0, end = 0; first < events.Count; first = end)
        {
            var unmarked = _indexes;
            var isRecovery = false;
            for (; end < events.Count && events[end].Revision == events[first].Revision; end++)
            {
                unmarked = events[end].Key == keys.Mark ? Unmarked(events[end].Value) : unmarked;
                isRecovery |= events[end].Key == keys.Recoveries;
            }

            unmarked = isRecovery ? _indexes : unmarked;
            LastChange = end - first > 1 || events[first].Key != keys.Mark ? events[first].Revision : LastChange;

            // A marked write matters only if it may replace a state that an index has rejected.
            for (var i = first; i < end && (unmarked.Length > 0 || hasRejected || changes.Count > 0); i++)
            {
                if (states.Parse(events[i].Key) is { } address && Covering(unmarked, address, events[i]) is var covering
                    && (covering.Length > 0 || hasRejected || changes.Count > 0))
                {
                    changes.Add(new Change(events[i], address, covering));
                }
            }
        }

        foreach (var part in changes.Chunk(ConcurrentReads))
        {
            await Task.WhenAll(part.Where(static change => change.Indexes.Length > 0).Select(change => Read(change, cancellationToken)));
            Array.ForEach(part, Apply);
        }

        while (changes.Count > 0 && Array.Exists(_indexes, static index => index.Changes.PendingCount > MaxPendingSuspects))
        {
            Failure = "too many of their entries wait for a repair.";
            await Task.Delay(Delays.First, cancellationToken);
        }
    }

    private StateIndex[] Unmarked(Bytes mark)
    {
        if (mark != _unmarked.Mark)
        {
            var tags = mark.ToString().Split(' ');
            _unmarked = (mark.ToArray(), Array.FindAll(_indexes, index => !tags.Contains(keys.TagOf(index))));
        }

        return _unmarked.Indexes;
    }

    private StateIndex[] Covering(StateIndex[] candidates, StateAddress address, WatchEvent change) =>
        candidates.Length > 0 && contents.TypeOf(address, change.Value) is { } type
            ? Array.FindAll(candidates, index => index.MayCover(type))
            : candidates;

    private async Task Read(Change change, CancellationToken cancellationToken)
    {
        var (stored, address, revision) = (change.Event.KeyValue, change.Address, change.Event.Revision);
        try
        {
            var current = change.Event.IsDeletion ? null : stored;
            var before = new RangeOptions { Revision = revision - 1 };
            var previous = current?.Version == 1 ? [] : (await client.RangeAsync(stored.Key, before, cancellationToken)).KeyValues;
            change.After = await contents.ValuesOf(change.Indexes, address, current, revision, cancellationToken);
            change.Before = await contents.ValuesOf(change.Indexes, address, previous.SingleOrDefault(), revision - 1, cancellationToken);
        }
        catch (CompactedException)
        {
            // The change becomes a gap.
        }
    }

    private void Apply(Change change)
    {
        var (key, revision) = (change.Event.Key, change.Event.Revision);
        foreach (var index in _indexes)
        {
            var at = Array.IndexOf(change.Indexes, index);
            var (before, after) = at < 0 ? default : (change.Before?[at], change.After?[at]);
            var rejection = after?.Error is { } error ? IndexPass.Remedy(change.Address.Grain, error) : null;
            index.Changes.SetRejection(key, revision, rejection);
            if (at >= 0 && before is null or { IsUnreadable: true })
            {
                index.Changes.AddGap(revision);
            }
            else if (at >= 0)
            {
                foreach (var value in before!.Values.Keys.Except(after!.Values.Keys).Concat(after.Values.Keys.Except(before.Values.Keys)))
                {
                    index.Changes.AddSuspect(keys.Entry(index, value, key), revision);
                }
            }
        }
    }

    /// <param name="Event">The write of a state.</param>
    /// <param name="Address">That state.</param>
    /// <param name="Indexes">The indexes that may cover it, and that its writer has not maintained.</param>
    private sealed record Change(WatchEvent Event, StateAddress Address, StateIndex[] Indexes)
    {
        public StateValues[]? Before { get; set; }

        public StateValues[]? After { get; set; }
    }
}
