using System.Collections.Concurrent;
using Granary.Replication.Commits;
using Granary.Storage.Replicas;
using Orleans;

namespace Granary.Grains.KeyRanges;

/// <summary>The writers of this silo's ranges, by grain key. Writers of earlier terms are kept: they are small, and a late call may still reach one.</summary>
public sealed class RangeWriters(IGrainFactory grains, Replica replica, ICommitLog log, ForwardedCalls forwarded, KeyRangeOptions options, KeyRangeMetrics metrics)
{
    private readonly ConcurrentDictionary<string, LocalRangeWriter> _writers = new();

    /// <param name="key">See <see cref="KeyRangeGrainKey"/>.</param>
    public IRangeWriter Of(string key) => Own(key);

    internal LocalRangeWriter Own(string key) => _writers.GetOrAdd(key, New);

    private LocalRangeWriter New(string key) => new(
        grains.GetGrain<IKeyRangeGrain>(key),
        new WriteQueue(options.MaxQueuedRequests, options.MaxQueuedBytes, options.MaxBatchBytes, metrics),
        replica,
        log,
        forwarded,
        metrics);
}
