namespace Granary.Storage.Stores.Rocks;

/// <summary>The location and memory limits of a <see cref="RocksStore"/>.</summary>
public sealed record RocksStoreOptions
{
    // One is written, one is drained into a batch that is as large, and one is spare.
    private const int Tables = 4;

    // A larger table would take long to drain, and a scan may have to sort it.
    private const int MaxTableBytes = 4 << 20;

    public required string Directory { get; init; }

    /// <summary>Whether the store is opened read-only, so that every write fails.</summary>
    public bool ReadOnly { get; init; }

    /// <summary>Whether background RocksDB compactions start immediately, or only after <see cref="RocksStore.BeginCompactions"/>.</summary>
    public bool CompactsImmediately { get; init; } = true;

    /// <summary>The number of files that stay open. A scan is slow if it needs more blob files than that.</summary>
    public int MaxOpenFiles { get; init; } = 512;

    /// <summary>How long an erasure waits for the readers of an earlier state, such as a backup or a snapshot's transfer.</summary>
    public TimeSpan ReaderTimeout { get; init; } = TimeSpan.FromMinutes(5);

    /// <summary>The minimum memory budget. With less, RocksDB would write too many small files.</summary>
    public const long MinMemoryBytes = 12 << 20;

    public const long DefaultMemoryBytes = 192 << 20;

    /// <summary>The background threads of a process with several stores. A quarter of them flush, and the others compact.</summary>
    public const int SharedBackgroundJobs = 8;

    /// <summary>
    /// Bytes of memory for everything. <see cref="MemtableBytes"/> has a third, <see cref="ValueCacheBytes"/> a quarter, the tables of
    /// <see cref="TableBytes"/> a twelfth unless snapshots hold more of them, and <see cref="BlockCacheBytes"/> the rest.
    /// </summary>
    public long MemoryBytes
    {
        init
        {
            (MemtableBytes, ValueCacheBytes, TableBytes) = (value / 3, value / 4, (int)Math.Min(value / 12 / Tables, MaxTableBytes));
            BlockCacheBytes = value - MemtableBytes - ValueCacheBytes - (Tables * TableBytes);
        }
    }

    /// <summary>Bytes of one table of a <see cref="WriteBuffer.WriteBufferStore"/> in front of the store.</summary>
    public int TableBytes { get; init; } = MaxTableBytes;

    /// <summary>Bytes of written data held in memory before it goes to files.</summary>
    public long MemtableBytes { get; init; } = DefaultMemoryBytes / 3;

    /// <summary>
    /// The number of entries (tombstones and the entries that they hide) that a cursor skips before it pauses. It must exceed the few entries of
    /// one key that RocksDB steps through before it seeks past the rest; otherwise the cursor would make no progress.
    /// </summary>
    public int EntriesPerPause { get; init; } = 4096;

    /// <summary>
    /// The size in bytes of the cache of current versions. 0 disables it, which suits workloads with many writes and few lookups.
    /// </summary>
    public long ValueCacheBytes { get; init; }

    /// <summary>Bytes of file blocks held in memory.</summary>
    public long BlockCacheBytes { get; init; } = DefaultMemoryBytes - (DefaultMemoryBytes / 3);

    /// <summary>Replaces the store's own block cache. It must not be disposed of while the store is open.</summary>
    public BlockCache? SharedBlocks { get; init; }

    /// <summary>Returns the sizes for one of many stores in a process. Its memtables and its value cache grow with its data.</summary>
    public RocksStoreOptions AmongMany(BlockCache blocks) => this with
    {
        SharedBlocks = blocks,
        TableBytes = Math.Min(TableBytes, 256 << 10),
        MemtableBytes = Math.Min(MemtableBytes, 32 << 20),
        ValueCacheBytes = Math.Min(ValueCacheBytes, 1 << 20),
        MaxOpenFiles = MaxOpenFiles / 8,
    };
}
