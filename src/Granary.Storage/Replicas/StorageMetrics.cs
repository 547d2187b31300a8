using System.Diagnostics.Metrics;

namespace Granary.Storage.Replicas;

/// <summary>The meter of all that storage measures.</summary>
public sealed class StorageMetrics
{
    public const string Name = "Granary.Storage";

    public StorageMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(Name);
        Puts = meter.CreateCounter<long>("granary.puts", description: "Pairs that were put.");

        // It only grows; etcd has it as a gauge.
        PutBytes = meter.CreateUpDownCounter<long>("granary.put.bytes", "By", "Bytes of keys and values that were put.");
        Deletes = meter.CreateCounter<long>("granary.deletes", description: "Keys that were deleted.");
        Hash = meter.CreateHistogram<double>("granary.hash.duration", "s", "Time of a checksum over all pairs.");
        Reclaim = meter.CreateHistogram<double>(
            "granary.reclaim.duration", "s", "Time to give back the space of what was deleted.");
        RunningReclaims = meter.CreateUpDownCounter<int>("granary.reclaims.running", description: "Defragmentations at work.");
        Compaction = meter.CreateHistogram<double>(
            "granary.compaction.duration", "ms", "Time of a compaction, pauses included.");
        CompactionStep = meter.CreateHistogram<double>(
            "granary.compaction.step.duration", "ms", "Time of one step of a compaction.");
        Compacted = meter.CreateCounter<long>("granary.compaction.removed", description: "Superseded pairs that compactions removed.");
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
