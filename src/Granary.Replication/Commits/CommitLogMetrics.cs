using System.Diagnostics;
using System.Diagnostics.Metrics;

namespace Granary.Replication.Commits;

/// <summary>The metrics of one commit log, and the source of its spans.</summary>
public sealed class CommitLogMetrics
{
    public const string Name = "Granary.Log";

    internal static readonly ActivitySource Source = new(Name);

    public CommitLogMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(Name);
        Write = meter.CreateHistogram<double>(
            "granary.log.write.duration", "s", "Time to assign log indexes to a group of records and stage them.");
        Flush = meter.CreateHistogram<double>(
            "granary.log.flush.duration", "s", "Time to make one group of records durable.");
        Apply = meter.CreateHistogram<double>(
            "granary.log.apply.duration", "s", "Time to apply one group of records to the replica and make it visible.");
        GroupCommits = meter.CreateHistogram<int>(
            "granary.log.group.commits", description: "Commits that shared one flush.");
        Bytes = meter.CreateCounter<long>("granary.log.bytes", "By", "Bytes of records appended to the log.");
        SlowGroups = meter.CreateCounter<int>(
            "granary.log.groups.slow", description: "Groups that took longer than --warning-apply-duration to be durable and applied.");
        FailedRecords = meter.CreateCounter<int>(
            "granary.log.records.failed", description: "Records that were not written or whose outcome is unknown.");
        Pending = meter.CreateUpDownCounter<int>(
            "granary.log.records.pending", description: "Records waiting for a group commit or its flush.");
    }

    internal Histogram<double> Write { get; }

    internal Histogram<double> Flush { get; }

    internal Histogram<double> Apply { get; }

    internal Histogram<int> GroupCommits { get; }

    internal Counter<long> Bytes { get; }

    internal Counter<int> SlowGroups { get; }

    internal Counter<int> FailedRecords { get; }

    internal UpDownCounter<int> Pending { get; }
}
