using Google.Protobuf;
using Granary.Platform;
using Granary.Protos;
using Granary.Protos.Admin;
using Granary.Streams.Reading;
using Granary.Streams.Registry;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Streams.Delivery;

/// <summary>Keeps a silo's partitions in step with the stored subscriptions and the cluster, and writes their checkpoints.</summary>
internal sealed partial class DeliveryAgent(
    PartitionOwnership ownership,
    SubscriptionRegistry registry,
    CheckpointStore checkpoints,
    ImplicitBindings bindings,
    DeliveryServices services) : BackgroundService
{
    // A partition without deliveries needs checkpoints only to stay ahead of compaction, so it gets one in this many intervals.
    private const int IdleIntervals = 12;

    private static readonly TimeSpan LastCheckpointTimeout = TimeSpan.FromSeconds(2);

    private readonly Lock _gate = new();
    private readonly PartitionTable _table = new(ownership, checkpoints, services);
    private readonly RevisionTimes _ages = new(TimeProvider.System);
    private readonly ByteString _resetKey = ByteString.CopyFromUtf8(registry.Keys.Reset);

    // Follows the keys of the explicit subscriptions. A change is acknowledged once it is in the table.
    private IStreamCursor? _changes;

    public DroppedChanges Dropped => services.Dropped;

    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        foreach (var binding in bindings.All)
        {
            var start = await checkpoints.StartOf(binding, cancellationToken);
            lock (_gate)
            {
                _table.AddImplicit(binding, start);
            }
        }

        services.Metrics.Observe = () => Report().ByGrainType();
        await base.StartAsync(cancellationToken);
    }

    public SubscriptionReport Report()
    {
        var revision = services.Source.Revision;
        _ages.Add(revision);
        lock (_gate)
        {
            return new SubscriptionReport(_table.ListStates(), revision, _ages);
        }
    }

    /// <summary>Returns the explicit subscriptions of the whole cluster, also after the agent has stopped.</summary>
    public Subscription[] ListSubscriptions()
    {
        lock (_gate)
        {
            return [.. _table.Subscriptions];
        }
    }

    /// <summary>Drops a revision from a grain's deliveries that are failing at it. Returns false if this silo has none.</summary>
    /// <param name="id">One subscription of the grain, or null for all.</param>
    public bool Skip(ByteString subscriber, Guid? id, long revision)
    {
        var isSkipped = false;
        lock (_gate)
        {
            foreach (var delivery in _table.Owned.SelectMany(static partition => partition.ListDeliveries()))
            {
                var subscription = delivery.Subscription;
                if ((id is null || id == subscription.Id) && SubscriptionReport.NameOf(subscription.Grain) == subscriber)
                {
                    isSkipped |= delivery.Skip(revision);
                }
            }

            foreach (var partition in _table.Owned.OfType<ImplicitPartition>())
            {
                if (id is null && SubscriptionReport.NameOf(partition.State.Subscription.Grain) == subscriber)
                {
                    isSkipped |= partition.SkipGap(revision);
                }
            }
        }

        return isSkipped;
    }

    /// <inheritdoc cref="Skip(ByteString, Guid?, long)"/>
    public bool Skip(SubscriptionSkipRequest request) =>
        Skip(request.Subscriber, request.Id.Length > 0 ? Guid.Parse(request.Id) : null, request.Revision);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var stopping = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        try
        {
            var token = stopping.Token;
            await checkpoints.ReportAbandoned(bindings.All, token);
            await LoadSubscriptions(token);
            Task[] loops = [FollowSubscriptions(token), CheckpointPeriodically(token), .. ownership.Watch(Rebalance, token)];

            // A loop that fails stops the server, so that other silos take over.
            var first = await Task.WhenAny(loops);
            await stopping.CancelAsync();
            await Task.WhenAll(loops).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (first.IsFaulted)
            {
                await first;
            }

            using var timeout = new CancellationTokenSource(LastCheckpointTimeout);
            await WriteCheckpoints(includeIdle: true, timeout.Token);
        }
        finally
        {
            lock (_gate)
            {
                _table.StopAll();
            }

            _changes?.Dispose();
        }
    }

    private void Rebalance()
    {
        lock (_gate)
        {
            _table.Rebalance();
        }

        services.OnClusterChanged();
    }

    private async Task LoadSubscriptions(CancellationToken cancellationToken)
    {
        var (pairs, revision) = await services.Source.ReadAll(registry.Keys.AllSubscriptions, cancellationToken);
        lock (_gate)
        {
            _table.SetReset(pairs.Find(pair => pair.Key == _resetKey)?.ModRevision ?? 0);
            var removed = _table.Keys.ToHashSet();
            Dropped.InvalidKeys.Clear();
            foreach (var pair in pairs)
            {
                removed.Remove(pair.Key);
                Apply(pair);
            }

            foreach (var key in removed)
            {
                if (_table.RestOf(key) is { } ended)
                {
                    LogEnded(services.Logger, $"{ended.Grain}", $"{ended.Stream}");
                    Dropped.Ended[(ended.Grain, ended.Stream)] = true;
                }

                _table.Set(key, null);
            }

            _changes?.Dispose();
            _changes = services.Source.Open(registry.Keys.AllSubscriptions, revision + 1);
        }
    }

    // A deletion has an empty value.
    private void Apply(KeyValue pair)
    {
        var subscription = registry.Parse(pair);
        _table.Set(pair.Key, subscription);
        Dropped.Update(pair.Key, subscription, hasValue: !pair.Value.IsEmpty);
    }

    private async Task FollowSubscriptions(CancellationToken cancellationToken)
    {
        while (true)
        {
            var batch = await _changes!.Read(cancellationToken);
            if (batch.Items.Any(static item => item.Commit is null))
            {
                await LoadSubscriptions(cancellationToken);
                continue;
            }

            var deleted = new Dictionary<ByteString, Subscription>();
            lock (_gate)
            {
                foreach (var change in batch.Items.SelectMany(static item => item.Commit!.Events))
                {
                    var (key, isDelete) = (change.Kv.Key, change.Type == Event.Types.EventType.Delete);
                    if (key == _resetKey && !isDelete)
                    {
                        _table.SetReset(change.Kv.ModRevision);
                    }

                    deleted.Remove(key);
                    if (isDelete && _table.RestOf(key) is { } rest)
                    {
                        deleted.Add(key, rest);
                    }

                    Apply(change.Kv);
                }

                _changes.Acknowledge(batch);
            }

            foreach (var chunk in deleted.Values.Chunk(PartitionId.Count))
            {
                await Restore(chunk, cancellationToken);
            }
        }
    }

    private async Task Restore(Subscription[] deleted, CancellationToken cancellationToken)
    {
        LogRestoring(services.Logger, deleted.Length);
        for (var attempts = 1; !cancellationToken.IsCancellationRequested; attempts++)
        {
            try
            {
                await registry.Restore(deleted, cancellationToken);
                return;
            }
            catch (Exception exception)
            {
                await services.Retries.Wait(exception, attempts, deleted[0].Stream, $"{deleted[0].Grain}", cancellationToken);
            }
        }
    }

    private async Task CheckpointPeriodically(CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(services.Options.Value.CheckpointInterval);
        for (var tick = 1L; await timer.WaitForNextTickAsync(cancellationToken); tick++)
        {
            _ages.Add(services.Source.Revision);
            await WriteCheckpoints(includeIdle: tick % IdleIntervals == 0, cancellationToken);
        }
    }

    private async Task WriteCheckpoints(bool includeIdle, CancellationToken cancellationToken)
    {
        List<(Partition Partition, long Batches, Checkpoint? Checkpoint)> captured;
        long revision;
        lock (_gate)
        {
            revision = _changes!.Progress.Pending;
            captured = [.. _table.Owned.Select(partition => (partition, partition.Batches, partition.Capture(revision)))];
        }

        var due = captured.Where(one =>
            one.Batches != one.Partition.Stored.Batches || IsOutdated(one.Partition.Stored.Checkpoint, one.Checkpoint, includeIdle)
            || checkpoints.Exists(one.Partition.Id) != (one.Checkpoint is not null));
        try
        {
            foreach (var chunk in due.Chunk(PartitionId.Count))
            {
                await checkpoints.Save(chunk.Select(static one => (one.Partition.Id, one.Checkpoint)), revision, cancellationToken);
                lock (_gate)
                {
                    Array.ForEach(chunk, static one => one.Partition.Stored = (one.Checkpoint, one.Batches));
                }
            }
        }
        catch (Exception exception)
        {
            if (!cancellationToken.IsCancellationRequested)
            {
                LogNotStored(services.Logger, exception.Message);
            }
        }
    }

    // The revisions that checkpoints create do not outdate a checkpoint, or an idle store would never stop writing.
    private bool IsOutdated(Checkpoint? stored, Checkpoint? current, bool includeIdle)
    {
        if (stored is null || current is null)
        {
            return stored != current;
        }

        return stored.Lagging.Length != current.Lagging.Length
            || stored.Gap != current.Gap
            || (stored.Next < stored.Revision && stored.Next != current.Next)
            || stored.Revision < services.Source.CompactedRevision
            || (includeIdle && stored.Revision <= services.Source.LastUserRevision);
    }

    [LoggerMessage(2, LogLevel.Warning, "Cannot store the progress of stream subscriptions, so events may be delivered again: {Reason}")]
    private static partial void LogNotStored(ILogger logger, string reason);

    [LoggerMessage(4, LogLevel.Warning, "A client has deleted the keys of {Count} stream subscriptions; storing them again.")]
    private static partial void LogRestoring(ILogger logger, int count);

    [LoggerMessage(5, LogLevel.Warning,
        "The subscription of {Grain} to {Stream} was deleted in a compacted revision. Unless the grain unsubscribed, subscribe it again.")]
    private static partial void LogEnded(ILogger logger, string grain, string stream);
}
