using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Granary.Replication.Commits;

/// <summary>The metrics of one commit log, and the source of its spans.</summary>
public sealed class CommitLogMetrics
{
    public const string Name = "Granary.Log";

    internal static readonly ActivitySource Source = new(Name);

    private readonly Histogram<double> _write;
    private readonly Histogram<double> _flush;
    private readonly Histogram<double> _apply;
    private readonly Counter<long> _bytes;
    private readonly Counter<int> _slowGroups;

    public CommitLogMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(Name);
        _write = meter.CreateHistogram<double>(
            "granary.log.write.duration", "s", "Time to assign log indexes to a group of records and stage them.");
        _flush = meter.CreateHistogram<double>(
            "granary.log.flush.duration", "s", "Time to make one group of records durable.");
        _apply = meter.CreateHistogram<double>(
            "granary.log.apply.duration", "s", "Time to apply one group of records to the replica and make it visible.");
        GroupCommits = meter.CreateHistogram<int>(
            "granary.log.group.commits", description: "Commits that shared one flush.");
        _bytes = meter.CreateCounter<long>("granary.log.bytes", "By", "Bytes of records appended to the log.");
        _slowGroups = meter.CreateCounter<int>(
            "granary.log.groups.slow", description: "Groups that took longer than --warning-apply-duration to be durable and applied.");
        FailedRecords = meter.CreateCounter<int>(
            "granary.log.records.failed", description: "Records that were not written or whose outcome is unknown.");
        Pending = meter.CreateUpDownCounter<int>(
            "granary.log.records.pending", description: "Records waiting for a group commit or its flush.");
    }

    internal Histogram<int> GroupCommits { get; }

    internal Counter<int> FailedRecords { get; }

    internal UpDownCounter<int> Pending { get; }

    /// <summary>Records a group that has become durable.</summary>
    /// <param name="write">The time to stage it.</param>
    /// <param name="flush">The time from then until it was durable.</param>
    /// <param name="bytes">Its size.</param>
    public void RecordFlush(TimeSpan write, TimeSpan flush, long bytes)
    {
        _write.Record(write.TotalSeconds);
        _flush.Record(flush.TotalSeconds);
        _bytes.Add(bytes);
    }

    internal void RecordApply(TimeSpan duration, bool isSlow)
    {
        _apply.Record(duration.TotalSeconds);
        if (isSlow)
        {
            _slowGroups.Add(1);
        }
    }
}
