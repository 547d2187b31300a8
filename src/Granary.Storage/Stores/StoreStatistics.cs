namespace Granary.Storage.Stores;

/// <summary>A store's statistics at one point in time. Values are in bytes unless they are named as counts.</summary>
public sealed record StoreStatistics
{
    /// <summary>The total size, on disk and in memory; never 0.</summary>
    public required long SizeBytes { get; init; }

    /// <summary>The size of the values in blob files, without the known garbage.</summary>
    public long BlobBytes { get; init; }

    /// <summary>The size of the writes in memory that have not been flushed.</summary>
    public long MemtableBytes { get; init; }

    /// <summary>The size of the cached file blocks.</summary>
    public long BlockCacheBytes { get; init; }

    /// <summary>The estimated amount that pending RocksDB compactions have to rewrite.</summary>
    public long PendingCompactionBytes { get; init; }

    public long RunningCompactionsCount { get; init; }

    public long RunningFlushesCount { get; init; }

    public long SnapshotsCount { get; init; }

    /// <summary>The steps that have rewritten blob files since the store was opened.</summary>
    public long BlobCollectionsCount { get; init; }

    /// <summary>Keys that exist now, roughly.</summary>
    public required long KeysCount { get; init; }
}
