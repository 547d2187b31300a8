using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Granary.Grains.KeyRanges;

/// <summary>The metrics of the key range grains.</summary>
public sealed class KeyRangeMetrics
{
    public const string MeterName = "Granary.Grains";

    private readonly Histogram<double> _range;
    private readonly Counter<long> _ranges;

    public KeyRangeMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(MeterName);
        Queued = meter.CreateUpDownCounter<int>("granary.writes.queued", description: "Writes waiting for their batch.");
        Dropped = meter.CreateCounter<int>("granary.writes.dropped", description: "Canceled writes removed from the queue before evaluation.");
        Cancelled = meter.CreateCounter<int>("granary.writes.cancelled", description: "Writes canceled by their caller while waiting.");
        Rerouted = meter.CreateCounter<int>("granary.writes.rerouted", description: "Writes that their range passed on, mostly because it was split or merged.");
        Splits = meter.CreateCounter<int>("granary.key_range.splits", description: "Splits of key ranges that this member committed as the leader.");
        Merges = meter.CreateCounter<int>("granary.key_range.merges", description: "Merges of key ranges that this member committed as the leader.");
        Conflicts = meter.CreateCounter<int>("granary.batches.refused", description: "Batches that conflicted in the commit log and were re-evaluated.");
        BatchRequests = meter.CreateHistogram<int>("granary.batch.requests", description: "Requests per batch.");
        Evaluation = meter.CreateHistogram<double>("granary.batch.evaluation.duration", "s", "Time to evaluate all requests of a batch.");
        Commit = meter.CreateHistogram<double>("granary.batch.commit.duration", "s", "Time from the evaluation of a batch to its commit, including queueing.");
        _ranges = meter.CreateCounter<long>("granary.ranges", description: "Range requests served.");
        Txns = meter.CreateCounter<long>("granary.txns", description: "Transactions served, including read-only ones.");
        _range = meter.CreateHistogram<double>("granary.range.duration", "s", "Time to read a range.");
        ActiveScans = meter.CreateUpDownCounter<int>("granary.scans.active", description: "Multi-step scans that are running or queued.");
        AbandonedScans = meter.CreateCounter<int>("granary.scans.abandoned", description: "Scans abandoned because their caller canceled.");
        ActiveCalls = meter.CreateUpDownCounter<int>("granary.grain.calls.active", description: "Calls in progress in key range grains.");
    }

    internal UpDownCounter<int> Queued { get; }

    internal Counter<int> Dropped { get; }

    internal Counter<int> Cancelled { get; }

    internal Counter<int> Rerouted { get; }

    internal Counter<int> Splits { get; }

    internal Counter<int> Merges { get; }

    internal Counter<int> Conflicts { get; }

    internal Histogram<int> BatchRequests { get; }

    internal Histogram<double> Evaluation { get; }

    internal Histogram<double> Commit { get; }

    internal Counter<long> Txns { get; }

    internal UpDownCounter<int> ActiveScans { get; }

    internal Counter<int> AbandonedScans { get; }

    internal UpDownCounter<int> ActiveCalls { get; }

    /// <summary>Records reads of single keys that were too short to time.</summary>
    public void CountKeyReads(int count) => _ranges.Add(count);

    /// <summary>Records a completed range request that started at the given stopwatch timestamp.</summary>
    internal void CountRange(long start)
    {
        _ranges.Add(1);
        _range.Record(Stopwatch.GetElapsedTime(start).TotalSeconds);
    }
}
