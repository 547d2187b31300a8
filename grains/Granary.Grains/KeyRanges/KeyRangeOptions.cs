using Granary.Mvcc.Policies;

namespace Granary.Grains.KeyRanges;

/// <summary>The bounds of a key range's queue and batches.</summary>
public sealed record KeyRangeOptions
{
    /// <summary>The ID of the named store; 0 for the default store.</summary>
    public ulong StoreId { get; init; }

    /// <summary>Completes when the store first admits clients. No lease expires before, because no client could renew it.</summary>
    public Task Admitted { get; init; } = Task.CompletedTask;

    /// <summary>The maximum number of queued writes. Further ones fail with "too many requests".</summary>
    public int MaxQueuedRequests { get; init; } = 5000;

    /// <summary>The maximum bytes of queued small writes, and again of large ones. Further writes fail in the same way.</summary>
    public long MaxQueuedBytes { get; init; } = 64 << 20;

    /// <summary>
    /// The maximum bytes of keys and values in one batch, including the values that it supersedes. A larger request gets its own batch.
    /// </summary>
    public int MaxBatchBytes { get; init; } = 4 << 20;

    /// <summary>
    /// The number of changes at which a batch is closed. A single deletion of more keys becomes a bulk deletion, and is evaluated concurrently with the
    /// batches.
    /// </summary>
    public int MaxBatchChanges { get; init; } = 2048;

    /// <summary>How often a latched range checks whether the latch's deadline has passed.</summary>
    public TimeSpan LatchCheckInterval { get; init; } = TimeSpan.FromMilliseconds(100);

    /// <summary>How long a write to several ranges may hold some of them while it waits for another. Each retry doubles it.</summary>
    public TimeSpan LatchLifetime { get; init; } = TimeSpan.FromSeconds(5);

    /// <summary>The maximum number of queued long scans. Further ones fail with "too many requests".</summary>
    public int MaxWaitingScans { get; init; } = 1000;

    /// <summary>The bytes of memory that large responses may use before further ones wait.</summary>
    public long ResponseMemoryBytes { get; init; } = 1 << 30;

    /// <summary>This member's storage quota, which it reports to the others; negative for none.</summary>
    public long QuotaBytes { get; init; } = -1;

    /// <summary>Returns the quota that this member's disk allows now; 0 if it has none.</summary>
    public Func<long> DiskQuotaBytes { get; init; } = static () => 0;

    /// <summary>Whether this member asks for the quota that the voters' disks allow.</summary>
    public bool IsQuotaFromDisk { get; init; }

    /// <summary>Events that one step of a compaction removes.</summary>
    public int CompactionBatchLimit { get; init; } = 1000;

    /// <summary>When ranges are split and merged automatically.</summary>
    public BalancingOptions Balancing { get; init; } = new();

    /// <summary>Whether the remaining times of leases are logged, so that a new term continues from them.</summary>
    public bool LeaseCheckpoints { get; init; }

    /// <summary>The auto-compaction settings.</summary>
    public AutoCompactionOptions AutoCompaction { get; init; } = new();

    /// <summary>The file in which periodic compaction keeps the ages of revisions; null for a store in memory.</summary>
    public string? RevisionSampleFile { get; init; }

    /// <summary>Pause between two steps of a compaction.</summary>
    public TimeSpan CompactionSleepInterval { get; init; } = TimeSpan.FromMilliseconds(10);

    /// <summary>The clock of the timeouts. It is not the one in the service container, which an application's tests may freeze.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;
}
