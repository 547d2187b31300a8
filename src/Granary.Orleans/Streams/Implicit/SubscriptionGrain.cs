using Granary.Client;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Placement;
using Orleans.Runtime;

namespace Granary.Orleans.Streams.Implicit;

/// <summary>
/// Watches a prefix, delivers each change to the grain that its key maps to, and stores a checkpoint after each update. The checkpoint is
/// written by compare-and-swap, so if there are ever two activations, one of them deactivates.
/// </summary>
[PreferLocalPlacement]
internal sealed partial class SubscriptionGrain(IGranaryClient client, IOptions<ClusterOptions> cluster, ILogger<SubscriptionGrain> logger) : Grain, ISubscriptionGrain, IDisposable
{
    // The limits of one call to a grain, which a single revision may exceed. Orleans rejects a message of more than 100 MB.
    private const int MaxEventsPerCall = 1000;
    private const int BytesAtATime = 8 << 20;

    private const int GrainsAtATime = 1000;

    private ImplicitSubscription _subscription = null!;
    private SubscriptionCheckpoint _checkpoint = null!;

    private GranaryStreamSubscription? _following;

    public Task Work() => Task.CompletedTask;

    public override async Task OnActivateAsync(CancellationToken cancellationToken)
    {
        _subscription = ImplicitSubscription.Parse(this.GetPrimaryKeyString());
        StorageOverlapWarning.Check(ServiceProvider, _subscription.Type, _subscription.Prefix);
        _checkpoint = new SubscriptionCheckpoint(client, cluster.Value.ServiceId, _subscription);
        if (!await _checkpoint.TryLoad(cancellationToken))
        {
            var now = await CountKeys(cancellationToken);
            await Checkpoint(now.Revision, now.Count);
        }

        Follow(_checkpoint.Revision + 1);
    }

    public void Dispose() => _following?.Dispose();

    private void Follow(long fromRevision)
    {
        // Progress is checkpointed too. Otherwise the checkpoint of an idle prefix would eventually be compacted.
        var options = new WatchOptions { StartRevision = fromRevision, ReturnPrevious = true, ReportProgress = true };
        var before = _following;
        _following = new GranaryStreamSubscription(
            this,
            ending => client.WatchAsync(KeyRange.Prefix(_subscription.Prefix), options, ending),
            async update =>
            {
                await Task.WhenAll(OfGrains(update.Events).Select(grain => Deliver(grain.Key, grain.Value, update.Revision, mayHaveMissed: false)));
                var addedKeys = update.Events.Sum(static change => change.IsDeletion ? -1 : change.KeyValue.Version == 1 ? 1 : 0);
                await Checkpoint(update.Revision, _checkpoint.KeyCount + addedKeys);
            },
            async end =>
            {
                if (end is not CompactedException)
                {
                    // SubscriptionKeeper activates the grain again.
                    LogEnded(logger, end, _subscription.Prefix);
                    DeactivateOnIdle();
                    return;
                }

                if (end is StoreResetException)
                {
                    await _checkpoint.Discard();
                }

                Follow(await DeliverSnapshot() + 1);
            });
        before?.Dispose();
    }

    /// <summary>Delivers all current key-values, unless they are the same as at the checkpoint that has been compacted.</summary>
    /// <returns>The revision at which they were read.</returns>
    private async Task<long> DeliverSnapshot()
    {
        // All key-values are loaded into memory: a grain's keys need not be adjacent, and they must be sorted by revision because grains
        // detect duplicates by revision.
        var revision = (await CountKeys(CancellationToken.None)).Revision;
        var pairs = new List<WatchEvent>();
        await foreach (var pair in client.EnumerateAsync(KeyRange.Prefix(_subscription.Prefix), revision))
        {
            pairs.Add(new WatchEvent { IsDeletion = false, KeyValue = pair });
        }

        if (pairs.Count == _checkpoint.KeyCount && pairs.TrueForAll(pair => pair.Revision <= _checkpoint.Revision))
        {
            LogUnchanged(logger, _subscription.Prefix, _checkpoint.Revision, revision);
        }
        else
        {
            LogCompacted(logger, _subscription.Prefix);
            pairs.Sort(static (one, other) => one.Revision.CompareTo(other.Revision));
            foreach (var grains in OfGrains(pairs).Chunk(GrainsAtATime))
            {
                await Task.WhenAll(grains.Select(grain => Deliver(grain.Key, grain.Value, revision, mayHaveMissed: true)));
            }
        }

        await Checkpoint(revision, pairs.Count);
        return revision;
    }

    /// <summary>Delivers events to one grain, in as many calls as their size requires.</summary>
    private async Task Deliver(GrainId grain, List<WatchEvent> pairs, long revision, bool mayHaveMissed)
    {
        for (var first = 0; first < pairs.Count;)
        {
            var end = first;
            for (var bytes = 0L; end < pairs.Count; end++)
            {
                var isFull = end - first >= MaxEventsPerCall || bytes >= BytesAtATime;
                if (isFull && pairs[end].Revision != pairs[end - 1].Revision)
                {
                    break;
                }

                bytes += pairs[end].Key.Length + pairs[end].Value.Length + (pairs[end].Previous?.Value.Length ?? 0);
            }

            var until = end < pairs.Count ? pairs[end - 1].Revision : revision;
            await GrainFactory.GetGrain<IGranarySubscriber>(grain)
                .OnChangesAsync(new GranaryChanges(until, pairs[first..end], mayHaveMissed) { IsAfterReset = _checkpoint.IsDiscarded });
            first = end;
        }
    }

    /// <summary>Groups events by the grain that their keys map to.</summary>
    private Dictionary<GrainId, List<WatchEvent>> OfGrains(IEnumerable<WatchEvent> events)
    {
        var ofGrains = new Dictionary<GrainId, List<WatchEvent>>();
        foreach (var one in events)
        {
            var name = _subscription.NameOf(one.Key);
            if (_subscription.GrainOf(name) is { } grain)
            {
                (ofGrains.TryGetValue(grain, out var before) ? before : ofGrains[grain] = []).Add(one);
            }
            else if (name.Length > 0)
            {
                LogSkipped(logger, _subscription.Prefix, one.Revision);
            }
        }

        return ofGrains;
    }

    /// <exception cref="InvalidOperationException">Another activation has updated the checkpoint. This one deactivates.</exception>
    private async Task Checkpoint(long revision, long? keyCount)
    {
        if (!await _checkpoint.TrySave(revision, keyCount))
        {
            // Or this activation wrote it, and the response was lost.
            DeactivateOnIdle();
            throw new InvalidOperationException($"Another activation updated the checkpoint of the subscription to '{_subscription.Prefix}'.");
        }
    }

    private Task<RangeResult> CountKeys(CancellationToken cancellationToken) =>
        client.RangeAsync(KeyRange.Prefix(_subscription.Prefix), new RangeOptions { CountOnly = true }, cancellationToken);

    [LoggerMessage(1, LogLevel.Warning, "The subscription to '{Prefix}' was interrupted; notifications are delayed until it restarts.")]
    private static partial void LogEnded(ILogger logger, Exception exception, string prefix);

    [LoggerMessage(3, LogLevel.Warning, "Skipping a key under '{Prefix}' at revision {Revision}: it has no valid grain key.")]
    private static partial void LogSkipped(ILogger logger, string prefix, long revision);

    [LoggerMessage(2, LogLevel.Warning, "Changes under '{Prefix}' were compacted before they were delivered; notifying grains of all current keys instead.")]
    private static partial void LogCompacted(ILogger logger, string prefix);

    [LoggerMessage(4, LogLevel.Information, "The keys under '{Prefix}' are as at the compacted revision {From}; resuming after {To}.")]
    private static partial void LogUnchanged(ILogger logger, string prefix, long from, long to);
}
