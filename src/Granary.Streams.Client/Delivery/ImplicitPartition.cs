using System.Diagnostics;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Delivery;

/// <summary>Reads the prefix of an implicit subscription, and runs a delivery for each grain that has unacknowledged events.</summary>
/// <remarks>Invariant: every event before the prefix cursor's position is acknowledged, or its grain has a delivery.</remarks>
internal sealed partial class ImplicitPartition : Partition
{
    // Limits the deliveries that await their first response, so that a large commit does not activate all its grains concurrently.
    private const int MaxStarting = 256;
    private const int KeysPerPage = 256;

    private const string GapError =
        "A compaction or a restore has removed events, so a grain whose keys are all gone may have missed their deletion. "
        + "Set the option OnImplicitGap to notify such grains, or skip this revision to accept that.";

    // After this time, a delivery's first call no longer counts against MaxStarting, so that slow grains do not block the others.
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(1);

    private readonly ImplicitBinding _binding;
    private readonly KeyRange _keys;
    private readonly DeliveryServices _services;
    private readonly IStreamCursor _cursor;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Lock _gate = new();

    // By the grain's name in the keys. Until is the last revision that was routed to the grain.
    private readonly Dictionary<IdSpan, (GrainDelivery Delivery, long Until)> _deliveries = [];

    // The most recently started deliveries. Only the routing loop uses it.
    private readonly Queue<(Task Attempted, long Timestamp)> _starting = new();

    // The lock guards its changes.
    private volatile OpenGap? _gap;

    public ImplicitPartition(PartitionId id, ImplicitBinding binding, Checkpoint stored, DeliveryServices services)
        : base(id, stored)
    {
        _binding = binding;
        _keys = KeyRange.OfPrefix(binding.Prefix);
        _services = services;
        _gap = stored.Gap;
        _cursor = Open(_keys, stored.Next, deletion: null);
        foreach (var grain in stored.Lagging)
        {
            Deliver(new IdSpan(grain.Id), grain.Next, until: stored.Revision - 1);
        }

        _ = Background.Run(() => Run(_stopping.Token));
    }

    /// <summary>The state of the prefix cursor, as that of a subscription of the grain <c>*</c>.</summary>
    public SubscriptionState State
    {
        get
        {
            var all = new Subscription(Guid.Empty, GrainId.Create(Id.Type, "*"), CommitStream.OfPrefix(_binding.Prefix.Span));
            var failure = _gap is { } gap ? new DeliveryFailure(gap.Next, Cause: null, Count: 1, HandlerCount: 0, GapError) : null;
            return new SubscriptionState(all, failure?.Revision ?? _cursor.Progress.Pending, failure);
        }
    }

    /// <summary>Closes the gap that ends at a revision, also for the grains that fail at a gap. Returns false if there is none.</summary>
    public bool SkipGap(long revision)
    {
        lock (_gate)
        {
            if (_gap?.Next != revision)
            {
                return false;
            }

            _gap = null;
            foreach (var (delivery, _) in _deliveries.Values)
            {
                delivery.SkipGap();
            }
        }

        LogSkipped(_services.Logger, Id, revision);
        _services.Metrics.CountSkip(Id.Type);
        return true;
    }

    public override Checkpoint Capture(long registryRevision)
    {
        lock (_gate)
        {
            var routed = _cursor.Progress.Pending;
            foreach (var grain in _deliveries.Keys)
            {
                RemoveIfDone(grain, routed);
            }

            var grains = _deliveries.Select(
                static one => new LaggingSubscriber(one.Key.AsSpan().ToArray(), one.Value.Delivery.Progress.Pending));
            return Checkpoint.Of(routed, grains) with { Gap = _gap };
        }
    }

    public override GrainDelivery[] ListDeliveries()
    {
        lock (_gate)
        {
            return [.. _deliveries.Values.Select(static running => running.Delivery)];
        }
    }

    public override void Dispose()
    {
        lock (_gate)
        {
            _stopping.CancelAsync().Ignore();
            _cursor.Dispose();
            foreach (var (delivery, _) in _deliveries.Values)
            {
                delivery.Dispose();
            }
        }
    }

    private async Task Run(CancellationToken cancellationToken)
    {
        StreamItem? gap = null;
        for (var attempts = 1; !cancellationToken.IsCancellationRequested; attempts++)
        {
            try
            {
                await NotifyOfGap();
                var batch = await _cursor.Read(cancellationToken);
                foreach (var item in batch.Items)
                {
                    if (item.Commit is null)
                    {
                        gap = item;
                        await RouteGap(gap, cancellationToken);
                        continue;
                    }

                    // RouteGap does not find a key that the compacted revision itself has deleted.
                    var from = item.Revision == gap?.Next.Revision ? gap.Revision : item.Revision;
                    foreach (var change in item.Commit.Events.Where(change => IsOwn(change.Kv.Key)))
                    {
                        var isDeletion = _binding.IsPerKey && from == item.Revision && change.Type == Event.Types.EventType.Delete;
                        var deletion = isDeletion ? StreamItem.Of(from, [change], item.Commit.TraceParent) : null;
                        await Route(change.Kv.Key, from, item.Revision, deletion, cancellationToken);
                    }
                }

                _cursor.Acknowledge(batch);
                attempts = 0;
            }
            catch (Exception exception)
            {
                var stream = CommitStream.OfPrefix(_binding.Prefix.Span);
                await _services.Retries.Wait(exception, attempts, stream, $"grains of type {Id.Type}", cancellationToken);
            }
        }
    }

    /// <summary>Starts a delivery within a gap for each grain that may have missed an event. Its cursor then reports the gap.</summary>
    private async Task RouteGap(StreamItem gap, CancellationToken cancellationToken)
    {
        if (!gap.IsReset)
        {
            LogCompacted(_services.Logger, Id, gap.Revision, gap.Next.Revision);
        }

        _services.Metrics.CountGap(Id.Type);
        lock (_gate)
        {
            var first = Math.Min(gap.Revision, _gap?.Revision ?? gap.Revision);
            _gap = new OpenGap(first, gap.Next.Revision, gap.IsReset || _gap is { IsReset: true });
        }

        await NotifyOfGap();

        // The grain of a prefix may have missed a deletion, even if its remaining keys are unchanged. A reset may have changed any key.
        var changedFrom = _binding.IsPerKey && !gap.IsReset ? gap.Revision : 0;
        var revision = gap.IsReset ? gap.Next.Revision - 1 : gap.Next.Revision;
        var keys = _keys;
        while (await ReadKeys(keys, revision) is [.., var last] page)
        {
            foreach (var pair in page.Where(pair => IsOwn(pair.Key) && pair.ModRevision >= changedFrom))
            {
                await Route(pair.Key, gap.Revision, gap.Next.Revision - 1, deletion: null, cancellationToken);
            }

            keys = keys with { Start = KeyRange.Successor(last.Key) };
        }
    }

    // The gap may be from an earlier deployment, which had no callback.
    private async ValueTask NotifyOfGap()
    {
        if (_gap is { } gap && _services.Options.Value.OnImplicitGap is { } notify)
        {
            var item = new StreamItem(gap.Revision, new ItemPosition(gap.Next), Commit: null) { IsReset = gap.IsReset };
            await notify(_binding.Namespace, item.ToError());
            lock (_gate)
            {
                _gap = null;
            }
        }
    }

    private Task<List<KeyValue>> ReadKeys(KeyRange keys, long revision)
    {
        // The lock keeps the replica from being read after Dispose.
        lock (_gate)
        {
            _stopping.Token.ThrowIfCancellationRequested();
            return _services.Source.ReadKeys(keys, revision, KeysPerPage, _stopping.Token);
        }
    }

    private bool IsOwn(ByteString key) =>
        _binding.NameOf(key.Span) is { IsEmpty: false } grain && PartitionId.IndexOf(grain) == Id.Index
        && !ReservedKeys.Default.Contains(key);

    private async ValueTask Route(ByteString key, long from, long until, StreamItem? deletion, CancellationToken cancellationToken)
    {
        if (Deliver(new IdSpan(_binding.NameOf(key.Span).ToArray()), from, until, deletion) is not { } started)
        {
            return;
        }

        _starting.Enqueue((started.Attempted, Stopwatch.GetTimestamp()));
        if (_starting.Count > MaxStarting)
        {
            var (attempted, timestamp) = _starting.Dequeue();
            var remaining = StartTimeout - Stopwatch.GetElapsedTime(timestamp);
            if (remaining > TimeSpan.Zero)
            {
                await attempted.WaitAsync(remaining, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    /// <summary>Ensures that a grain receives the events of some revisions. Returns its delivery if that is new.</summary>
    private GrainDelivery? Deliver(IdSpan grain, long from, long until, StreamItem? deletion = null)
    {
        lock (_gate)
        {
            _stopping.Token.ThrowIfCancellationRequested();
            if (_deliveries.TryGetValue(grain, out var running))
            {
                _deliveries[grain] = running with { Until = Math.Max(running.Until, until) };
                RemoveIfDone(grain, routed: 0);
                return null;
            }

            var stream = _binding.StreamOf(grain.AsSpan());
            if (_binding.GrainOf(grain.AsSpan()) is not { } id)
            {
                _services.Dropped.AddUnfit(stream, Id.Type);
                if (_services.KeyWarnings.TryPass(out var suppressed))
                {
                    LogNoGrain(_services.Logger, CommitStream.Describe(stream), Id.Type, _binding.KeyKind, suppressed);
                }

                return null;
            }

            var cursor = Open(CommitStream.KeysOf(stream), from, deletion);
            var delivery = new GrainDelivery(new Subscription(Subscription.Hash(id, stream), id, stream), cursor, _services)
            {
                Within = _keys,
            };
            _deliveries.Add(grain, (delivery, until));
            delivery.Start(() =>
            {
                CountBatch();
                lock (_gate)
                {
                    RemoveIfDone(grain, routed: 0);
                }
            });
            return delivery;
        }
    }

    // A deletion can have millions of events, which each grain's cursor would scan again. Without a put, the key has no other event in it.
    private IStreamCursor Open(KeyRange keys, long from, StreamItem? deletion)
    {
        return deletion is not null && _services.Source.IsOnlyDeleted(keys.Start, from)
            ? _services.Source.Open(keys, from, from + 1, deletion, _keys)
            : _services.OpenAtReset(keys, from, _keys) ?? _services.Source.Open(keys, from, within: _keys);
    }

    /// <summary>
    /// Ends a delivery whose grain has acknowledged all that was routed to it. A delivery that has sent later events stays until they are
    /// routed too, because they would otherwise be sent again.
    /// </summary>
    /// <param name="routed">A revision before which all events are known to be routed.</param>
    private void RemoveIfDone(IdSpan grain, long routed)
    {
        if (!_deliveries.TryGetValue(grain, out var running))
        {
            return;
        }

        var progress = running.Delivery.Progress;
        if (progress.Pending > running.Until && progress.IdleFrom <= Math.Max(running.Until + 1, routed))
        {
            _deliveries.Remove(grain);
            running.Delivery.Dispose();
        }
    }

    [LoggerMessage(8, LogLevel.Warning, "The implicit subscriptions {Partition} skip the gap before {Revision}, at an operator's request.")]
    private static partial void LogSkipped(ILogger logger, PartitionId partition, long revision);

    [LoggerMessage(7, LogLevel.Warning, "Ignoring the {Stream}, because grains of type {Type} have {Kind} keys.{Suppressed}")]
    private static partial void LogNoGrain(ILogger logger, string stream, GrainType type, GrainKeyKind kind, string suppressed);

    [LoggerMessage(
        3,
        LogLevel.Warning,
        "The implicit subscriptions {Partition} need revision {Revision}, but the store is compacted to {Compacted}. "
        + "Grains whose keys were all deleted in between cannot be notified. Retain more history.")]
    private static partial void LogCompacted(ILogger logger, PartitionId partition, long revision, long compacted);
}
