using System.Diagnostics.Metrics;

namespace Granary.Storage.Replicas.Views;

/// <summary>The storage layer's metrics.</summary>
public sealed class StorageMetrics
{
    public const string Name = "Granary.Storage";

    public StorageMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(Name);
        Puts = meter.CreateCounter<long>("granary.puts", description: "Keys put.");

        // The value only grows, but etcd exports it as a gauge.
        PutBytes = meter.CreateUpDownCounter<long>("granary.put.bytes", "By", "Bytes of keys and values put.");
        Deletes = meter.CreateCounter<long>("granary.deletes", description: "Keys deleted.");
        Hash = meter.CreateHistogram<double>("granary.hash.duration", "s", "Time to compute a hash of all key-values.");
        Reclaim = meter.CreateHistogram<double>(
            "granary.reclaim.duration", "s", "Time to reclaim the disk space of deleted data.");
        RunningReclaims = meter.CreateUpDownCounter<int>("granary.reclaims.running", description: "Defragmentations in progress.");
        Compaction = meter.CreateHistogram<double>(
            "granary.compaction.duration", "ms", "Duration of a compaction, including pauses.");
        CompactionStep = meter.CreateHistogram<double>(
            "granary.compaction.step.duration", "ms", "Duration of one compaction step.");
        Compacted = meter.CreateCounter<long>("granary.compaction.removed", description: "Superseded versions removed by compaction.");
    }

    internal Counter<long> Puts { get; }

    internal UpDownCounter<long> PutBytes { get; }

    internal Counter<long> Deletes { get; }

    internal Histogram<double> Hash { get; }

    internal Histogram<double> Reclaim { get; }

    internal UpDownCounter<int> RunningReclaims { get; }

    internal Histogram<double> Compaction { get; }

    internal Histogram<double> CompactionStep { get; }

    internal Counter<long> Compacted { get; }
}
