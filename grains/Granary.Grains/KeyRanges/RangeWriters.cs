using System.Collections.Concurrent;
using Google.Protobuf;
using Granary.Grains.KeyRanges.Batches;
using Granary.Grains.KeyRanges.CrossRange;
using Granary.Grains.Placement;
using Granary.Grains.Usage;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Orleans;

namespace Granary.Grains.KeyRanges;

/// <summary>The writers of this silo's ranges, by grain key. Writers of earlier terms are kept: they are small, and a late call may still reach one.</summary>
public sealed class RangeWriters(
    StoreGrainFactory grains, Replica replica, ICommitLog log, ForwardedWrites forwarded, KeyRangeOptions options, KeyRangeMetrics metrics)
{
    private readonly ConcurrentDictionary<string, LocalRangeWriter> _writers = new();

    /// <param name="key">See <see cref="KeyRangeGrainKey"/>.</param>
    public IRangeWriter Of(string key) => Own(key);

    internal LocalRangeWriter Own(string key) => _writers.GetOrAdd(key, New);

    /// <summary>The writer of the one range that a write needs now; null if it needs several.</summary>
    internal LocalRangeWriter? SoleWriterOf(long term, IMessage request)
    {
        using var view = replica.View();
        return RangesTouched.Sole(request, view) is { } range ? Own(KeyRangeGrainKey.Of(term, range)) : null;
    }

    /// <summary>The activity of a range; null if it has had no writes.</summary>
    internal RangeActivity? ActivityOf(string key) => _writers.GetValueOrDefault(key)?.Activity;

    /// <summary>Frees the writer of a range that was split or merged. A caller that still has it is rerouted.</summary>
    internal void Retire(string key)
    {
        if (_writers.TryRemove(key, out var writer))
        {
            writer.Queue.Retire();
        }
    }

    private LocalRangeWriter New(string key) => new(
        grains.GetGrain<IKeyRangeGrain>(key),
        grains.GetGrain<IKeyspaceGrain>(KeyRangeGrainKey.OfKeyspace(KeyRangeGrainKey.Term(key))),
        request => SoleWriterOf(KeyRangeGrainKey.Term(key), request),
        new WriteQueue(options.MaxQueuedRequests, options.MaxQueuedBytes, options.MaxBatchBytes, metrics),
        replica,
        log,
        forwarded,
        metrics);
}
