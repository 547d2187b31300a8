using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Client.Connections;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;
using Granary.Platform;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Indexes;

/// <summary>Watches all states of the service, and finds the entries that the writes without an index's mark have made suspect.</summary>
/// <remarks>A deletion usually has no mark, because a full store rejects every txn with a put.</remarks>
[SuppressMessage("Design", "CA1001", Justification = "The semaphore has no wait handle.")]
internal sealed partial class StateFollower(
    IEnumerable<StateIndex> indexes, IGranaryClient client, IndexKeys keys, StoredStates states, StateContents contents,
    ILogger<StateFollower> logger)
{
    private const int ConcurrentReads = 32;

    private static readonly TimeSpan ProgressInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan ShortDelay = TimeSpan.FromMilliseconds(50);

    private readonly StateIndex[] _indexes = [.. indexes];
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly MessageThrottle _failures = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly WatchProgress _progress = new();
    private readonly Lock _gate = new();

    // An index changes its folder only between two updates of the watch.
    private readonly SemaphoreSlim _turn = new(1);
    private volatile WriteMark? _mark;
    private long _revision;
    private TaskCompletionSource? _advanced;
    private Task<WriteResult>? _marking;

    // What the last mark says.
    private MarkContent? _lastMark;

    /// <summary>The revision up to which each index has all foreign changes.</summary>
    public long Revision => Interlocked.Read(ref _revision);

    /// <summary>The revision of the last change of a state that it has seen.</summary>
    public long LastChange { get; private set; }

    /// <summary>Why the watch does not advance; null if it does.</summary>
    public string? Failure { get; private set; }

    /// <summary>The mark of this silo's writes. It is never older than a folder that the caller has taken before.</summary>
    /// <exception cref="IndexNotReadyException">The silo has not started.</exception>
    public WriteMark Mark => _mark ?? throw new IndexNotReadyException("The indexes are not ready, because this silo has not started.");

    // Silos of 0.2.0-alpha.0.1561 take it for the tag of a folder that they do not have.
    private string BuildTag => field ??= StateIndex.Hash(string.Join(' ', _indexes.Select(static index => index.Build)), bytes: 6);

    /// <summary>Gives an index another folder. All that the follower knew of the old one counts as a gap.</summary>
    public async Task Switch(StateIndex index, IndexFolder folder, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken);
        try
        {
            _lastMark = null;
            SetMark(_indexes.Select(one => one == index ? folder : one.Folder));
            index.Changes.Restart(Revision);
            index.Folder = folder;
            index.Changes.RequestCheck();
        }
        finally
        {
            _turn.Release();
        }
    }

    /// <summary>Sets the mark of this silo's writes, once its indexes have their folders.</summary>
    public void SetMark(IEnumerable<IndexFolder> folders) =>
        _mark = new WriteMark(keys.Mark, string.Join(' ', folders.Select(static folder => folder.Tag).Append(BuildTag)));

    /// <summary>Moves to the oldest record that the history reaches. An index with an older one needs a pass.</summary>
    public async Task<long> Restart(long compacted, CancellationToken cancellationToken)
    {
        var read = await client.RangeAsync(keys.Mark, cancellationToken: cancellationToken);
        var records = await Task.WhenAll(_indexes.Select(index => _batcher.Get(index.Folder.Record, cancellationToken)));
        var start = records.OfType<KeyValue>().Select(static record => IndexRecord.Of(record).Revision)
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
    public Task Run(CancellationToken stopping)
    {
        long? compacted = null;
        return new WorkerLoop(Report) { Retries = new(ShortDelay, TimeSpan.FromSeconds(2)) }.Run(Follow, stopping);

        async Task Follow(CancellationToken cancellationToken)
        {
            try
            {
                if (compacted is { } floor)
                {
                    await Restart(floor, cancellationToken);
                    compacted = null;
                }

                var options = WatchOptions.After(Revision) with { ReportProgress = true, Progress = _progress };
                await foreach (var update in client.WatchAsync(KeyRange.Prefix(keys.States), options, cancellationToken))
                {
                    var hasChanges = await TakeInTurn(update, cancellationToken);
                    while (hasChanges && Array.Exists(_indexes, static index => index.Changes.HasTooManyPending))
                    {
                        Failure = "too many of their entries wait for a repair.";
                        await Task.Delay(ShortDelay, cancellationToken);
                    }

                    Failure = null;
                }
            }
            catch (CompactedException exception)
            {
                compacted = exception is StoreResetException ? 0 : Math.Max(exception.CompactRevision, Revision + 1);
            }
        }

        void Report(Exception failure)
        {
            Failure = failure.Message;
            if (_failures.TryPass(out var suppressed))
            {
                LogFailed(logger, failure.Message, suppressed);
            }
        }
    }

    /// <summary>Waits until the follower has reached a revision of the store.</summary>
    /// <param name="revision">The revision.</param>
    /// <param name="isMarked">Whether that revision has a mark. Otherwise it may have no event, so the watch must be woken.</param>
    /// <param name="cancellationToken">A token that ends the wait.</param>
    public async Task Reach(long revision, bool isMarked, CancellationToken cancellationToken)
    {
        while (true)
        {
            Task advanced;
            Task? marking = null;
            bool hasAsked;
            lock (_gate)
            {
                if (_revision >= revision)
                {
                    return;
                }

                advanced = (_advanced ??= new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
                var hasMark = isMarked || (_marking is { IsCompletedSuccessfully: true } && _marking.Result.Revision >= revision);
                hasAsked = !hasMark && _progress.TryRequest();
                if (!hasMark && !hasAsked)
                {
                    marking = _marking = _marking is { IsCompleted: false } ? _marking : Task.Run(PutMark, CancellationToken.None);
                }
            }

            if (hasAsked)
            {
                // A server ignores the request while the watch is behind.
                await advanced.WaitAsync(ProgressInterval, cancellationToken)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
                cancellationToken.ThrowIfCancellationRequested();
            }
            else
            {
                await await Task.WhenAny(advanced, marking ?? advanced).WaitAsync(cancellationToken);
            }
        }

        // For a relay, and for the versions of etcd that respond to a progress request before they send the events.
        Task<WriteResult> PutMark() => _batcher.Write(new StoreWrite(keys.Mark, ValueBytes: 0) { Mark = Mark }, CancellationToken.None);
    }

    [LoggerMessage(1, LogLevel.Warning, "The indexes cannot follow the changes of the states; retrying: {Reason}{Suppressed}")]
    private static partial void LogFailed(ILogger logger, string reason, string suppressed);

    private void Advance(long revision)
    {
        lock (_gate)
        {
            // A member that lags reports the same revision again, which must not cause the next request at once.
            if (Interlocked.Exchange(ref _revision, revision) != revision)
            {
                _advanced?.SetResult();
                _advanced = null;
            }
        }
    }

    private async Task<bool> TakeInTurn(WatchUpdate update, CancellationToken cancellationToken)
    {
        await _turn.WaitAsync(cancellationToken);
        try
        {
            var hasChanges = await Take(update.Events, cancellationToken);
            Advance(update.Revision);
            return hasChanges;
        }
        finally
        {
            _turn.Release();
        }
    }

    // Returns whether there may be new suspects.
    private async Task<bool> Take(IReadOnlyList<WatchEvent> events, CancellationToken cancellationToken)
    {
        List<Change> changes = [];
        var hasRejected = Array.Exists(_indexes, static index => index.Changes.HasRejected);
        for (int first = 0, end = 0; first < events.Count; first = end)
        {
            MarkContent? mark = null;
            var isRecovery = false;
            for (; end < events.Count && events[end].Revision == events[first].Revision; end++)
            {
                mark = events[end].Key == keys.Mark ? ContentOf(events[end].Value) : mark;
                isRecovery |= events[end].Key == keys.Recoveries && !RecoveryNotice.IsOfUpdate(events[end].Value.Span);
            }

            var unmarked = _indexes;
            if (mark is not null && !isRecovery)
            {
                unmarked = mark.Unmarked;
                TakeMarked(mark, events, first, end);
            }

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

        return changes.Count > 0;
    }

    private void TakeMarked(MarkContent mark, IReadOnlyList<WatchEvent> events, int first, int end)
    {
        var revision = events[first].Revision;
        foreach (var index in mark.Marked)
        {
            index.Changes.AddMark(revision, mark.Writer);
        }

        for (var i = first; i < end && mark.Writer == EntryWriter.OtherBuild; i++)
        {
            if (states.Parse(events[i].Key) is { } address)
            {
                var write = new UnverifiedWrite(events[i].Key.ToArray(), Value: null, revision);
                Array.ForEach(Covering(mark.Marked, address, events[i]), index => index.Changes.AddUnverified(write));
            }
        }
    }

    private MarkContent ContentOf(Bytes mark)
    {
        if (_lastMark?.Value != mark)
        {
            var tags = mark.ToString().Split(' ');
            var marked = Array.FindAll(_indexes, index => tags.Contains(index.Folder.Tag));
            var writer = tags.Contains(BuildTag) ? EntryWriter.ThisBuild : EntryWriter.OtherBuild;
            _lastMark = new MarkContent(mark.ToArray(), marked, [.. _indexes.Except(marked)], writer);
        }

        return _lastMark!;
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
            var rejection = after?.Error is { } error
                ? new RejectedState(key.ToArray(), IndexPass.Remedy(change.Address.Grain, error), after.IsUnreadable)
                : null;
            index.Changes.SetRejection(key, revision, rejection);
            if (at >= 0 && before is null or { IsUnreadable: true })
            {
                index.Changes.AddGap(revision);
            }
            else if (at >= 0)
            {
                foreach (var value in before!.Values.Keys.Except(after!.Values.Keys).Concat(after.Values.Keys.Except(before.Values.Keys)))
                {
                    index.Changes.AddSuspect(index.Folder.Entry(value, key), revision);
                }
            }
        }
    }

    private sealed record MarkContent(Bytes Value, StateIndex[] Marked, StateIndex[] Unmarked, EntryWriter Writer);

    /// <param name="Event">The write of a state.</param>
    /// <param name="Address">That state.</param>
    /// <param name="Indexes">The indexes that may cover it, and that its writer has not maintained.</param>
    private sealed record Change(WatchEvent Event, StateAddress Address, StateIndex[] Indexes)
    {
        public StateValues[]? Before { get; set; }

        public StateValues[]? After { get; set; }
    }
}
