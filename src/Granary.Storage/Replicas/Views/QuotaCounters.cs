using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Stores;
using Granary.Storage.Usage;

namespace Granary.Storage.Replicas.Views;

/// <summary>The exact number of stored keys and bytes of each prefix that has a quota.</summary>
/// <remarks>
/// The counts are in memory only, so they cannot drift from the data, and a restore or a snapshot transfer need not carry them. Each is a scan of one snapshot
/// plus the changes published after it. Every member counts, so a new leader has the counts already.
/// </remarks>
public sealed class QuotaCounters
{
    private readonly Func<Action, ReplicaView> _viewAndThen;
    private readonly Lock _gate = new();
    private LimitSet _limits = LimitSet.Empty;
    private Dictionary<ByteString, Counter> _byPrefix = new(KeyComparer.Instance);

    // By position in the limit set.
    private Counter[] _counters = [];
    private TaskCompletionSource _added = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="limits">The limits of the initial state.</param>
    /// <param name="viewAndThen">Returns the published view, and runs an action before the next one is published.</param>
    internal QuotaCounters(LimitSet limits, Func<Action, ReplicaView> viewAndThen)
    {
        _viewAndThen = viewAndThen;
        Add([], limits);
    }

    /// <summary>The usage of a prefix; null if it has no quota or is not counted yet.</summary>
    public DataSize? Find(ByteString prefix)
    {
        lock (_gate)
        {
            return _byPrefix.TryGetValue(prefix, out var counter) && counter.IsCounted ? counter.Size : null;
        }
    }

    /// <summary>Completes when there is a prefix for <see cref="Count"/>.</summary>
    public Task WaitForUncounted(CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_counters.Any(static counter => !counter.IsCounted))
            {
                return Task.CompletedTask;
            }

            _added = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _added.Task.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Scans the prefixes that are not counted yet. Slow, and only one thread may call it.</summary>
    public void Count(CancellationToken cancellationToken)
    {
        KeyValuePair<ByteString, Counter>[] uncounted = [];
        using var view = _viewAndThen(() =>
        {
            lock (_gate)
            {
                uncounted = [.. _byPrefix.Where(static entry => !entry.Value.IsCounted)];
                Array.ForEach(uncounted, static entry => entry.Value.Size = default);
            }
        });
        foreach (var (prefix, counter) in uncounted)
        {
            var size = Scan(view.Snapshot, KeyRange.OfPrefix(prefix), cancellationToken);
            lock (_gate)
            {
                counter.Size += size;
                counter.IsCounted = true;
            }
        }
    }

    /// <summary>Discards all counts, so that the prefixes of these limits are scanned again.</summary>
    internal void Reset(LimitSet limits)
    {
        Add([], LimitSet.Empty);
        Add([], limits);
    }

    /// <summary>Adds the changes of a batch that is being published, and adopts its limits.</summary>
    internal void Add(List<VersionChange> changes, LimitSet limits)
    {
        if (_counters.Length == 0 && ReferenceEquals(limits, _limits))
        {
            return;
        }

        lock (_gate)
        {
            if (!ReferenceEquals(limits, _limits))
            {
                _limits = limits;
                _byPrefix = limits.Quotas.ToDictionary(static quota => quota.Prefix, quota => _byPrefix.GetValueOrDefault(quota.Prefix) ?? new Counter(), KeyComparer.Instance);
                _counters = [.. limits.Quotas.Select(quota => _byPrefix[quota.Prefix])];
                _added.TrySetResult();
            }

            foreach (var change in changes)
            {
                for (var quota = limits.QuotaOf(change.Key.Span); quota >= 0; quota = limits.ParentOf(quota))
                {
                    _counters[quota].Size += DataSize.OfChange(change.BytesBefore, change.BytesAfter);
                }
            }
        }
    }

    private static DataSize Scan(IStoreSnapshot snapshot, KeyRange keys, CancellationToken cancellationToken)
    {
        var size = default(DataSize);
        using var cursor = snapshot.ScanOnce(Family.Latest, keys.Start.Span, keys.ExclusiveEnd()?.ToByteArray());
        while (cursor.MoveOn(cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
            size += new DataSize(1, cursor.Key.Length + KeyValueCodec.ValueLength(LatestEntry.KeyValueOf(cursor.Value)));
        }

        return size;
    }

    private sealed class Counter
    {
        public DataSize Size { get; set; }

        public bool IsCounted { get; set; }
    }
}
