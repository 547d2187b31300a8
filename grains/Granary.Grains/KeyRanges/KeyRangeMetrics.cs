using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Granary.Grains.KeyRanges;

/// <summary>What the grains of key ranges measure.</summary>
public sealed class KeyRangeMetrics
{
    public const string MeterName = "Granary.Grains";

    private readonly Histogram<double> _range;
    private readonly Counter<long> _ranges;

    public KeyRangeMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(MeterName);
        Queued = meter.CreateUpDownCounter<int>("granary.writes.queued", description: "Writes that wait for their batch.");
        Dropped = meter.CreateCounter<int>("granary.writes.dropped", description: "Cancelled writes that were taken from the queue unevaluated.");
        Cancelled = meter.CreateCounter<int>("granary.writes.cancelled", description: "Writes whose caller left while they waited.");
        Refused = meter.CreateCounter<int>("granary.batches.refused", description: "Batches that the log refused and that were evaluated anew.");
        BatchRequests = meter.CreateHistogram<int>("granary.batch.requests", description: "Requests that one batch was made of.");
        Evaluation = meter.CreateHistogram<double>("granary.batch.evaluation.duration", "s", "Time to decide all requests of a batch.");
        Commit = meter.CreateHistogram<double>("granary.batch.commit.duration", "s", "Time from a decided batch to its commit, waiting for others included.");
        _ranges = meter.CreateCounter<long>("granary.ranges", description: "Range requests that were answered.");
        Txns = meter.CreateCounter<long>("granary.txns", description: "Txns that were answered, those that only read included.");
        _range = meter.CreateHistogram<double>("granary.range.duration", "s", "Time to read a range.");
        ActiveScans = meter.CreateUpDownCounter<int>("granary.scans.active", description: "Scans of more than one step that run, or wait for their turn.");
        AbandonedScans = meter.CreateCounter<int>("granary.scans.abandoned", description: "Scans that were left because their caller had gone.");
        ActiveCalls = meter.CreateUpDownCounter<int>("granary.grain.calls.active", description: "Calls that key range grains are serving.");
    }

    internal UpDownCounter<int> Queued { get; }

    internal Counter<int> Dropped { get; }

    internal Counter<int> Cancelled { get; }

    internal Counter<int> Refused { get; }

    internal Histogram<int> BatchRequests { get; }

    internal Histogram<double> Evaluation { get; }

    internal Histogram<double> Commit { get; }

    internal Counter<long> Txns { get; }

    internal UpDownCounter<int> ActiveScans { get; }

    internal Counter<int> AbandonedScans { get; }

    internal UpDownCounter<int> ActiveCalls { get; }

    /// <summary>A range was answered that was begun at a timestamp of the stopwatch.</summary>
    internal void CountRange(long start)
    {
        _ranges.Add(1);
        _range.Record(Stopwatch.GetElapsedTime(start).TotalSeconds);
    }
}
