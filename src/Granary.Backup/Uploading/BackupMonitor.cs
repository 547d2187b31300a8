using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using Granary.Backup.Format;
using Granary.Backup.Histories;
using Granary.Storage.Replicas;

namespace Granary.Backup.Uploading;

/// <summary>The state of the backup as this member knows it, for metrics and status reports. Thread-safe.</summary>
public sealed class BackupMonitor
{
    public const string MeterName = "Granary.Backup";

    private readonly Replica _replica;
    private readonly ConcurrentDictionary<string, string> _errors = new();
    private long _revision;

    public BackupMonitor(BackupOptions options, Replica replica, IMeterFactory meters)
    {
        (Options, _replica) = (options, replica);
        var meter = meters.Create(MeterName);
        meter.CreateObservableGauge("granary.backup.enabled", () => options.Url is null ? 0L : 1L, description: "1 if this member has a backup URL, otherwise 0.");
        meter.CreateObservableGauge("granary.backup.lag.seconds", () => Lag.TotalSeconds, description: "Age of the oldest change that the backup cannot restore yet.");
        meter.CreateObservableGauge("granary.backup.interval.seconds", () => options.Interval.TotalSeconds, description: "The lag that a healthy backup stays below.");
        UploadedBytes = meter.CreateCounter<long>("granary.backup.uploaded.bytes", description: "Bytes of base snapshots and change files that this member has uploaded.");
        Failures = meter.CreateCounter<long>("granary.backup.failures", description: "Backup operations that failed and will be retried.");
        Gaps = meter.CreateCounter<long>("granary.backup.gaps", description: "Gaps in the backup that this member has recorded with a new base snapshot.");
    }

    public BackupOptions Options { get; }

    /// <summary>The age of the oldest change that the backup cannot restore.</summary>
    public TimeSpan Lag => _replica.RecentRecords?.Lag ?? TimeSpan.Zero;

    /// <summary>The newest revision that is known to be restorable; 0 if none is.</summary>
    public long Revision => Interlocked.Read(ref _revision);

    /// <summary>The operations that are failing, with the reasons.</summary>
    public IReadOnlyList<string> Errors => [.. _errors.Select(static error => $"cannot {error.Key}: {error.Value}").Order(StringComparer.Ordinal)];

    internal Counter<long> UploadedBytes { get; }

    internal Counter<long> Failures { get; }

    internal Counter<long> Gaps { get; }

    /// <summary>Records that the backup can restore everything up to the end of an object.</summary>
    internal void Confirm(BackupObject newest)
    {
        Interlocked.Exchange(ref _revision, newest.Revision);
        _replica.RecentRecords!.Confirm(newest.Index, newest.Time);
    }

    /// <summary>Records that the backup reaches only up to a point, or not at all, even if more was confirmed.</summary>
    internal void Retract(RestorePoint? reach)
    {
        Interlocked.Exchange(ref _revision, reach?.Revision ?? 0);
        _replica.RecentRecords!.Unconfirm();
    }

    internal void SetError(string operation, string reason) => _errors[operation] = reason;

    internal void ClearError(string operation) => _errors.TryRemove(operation, out _);

    internal void ClearErrors() => _errors.Clear();
}
