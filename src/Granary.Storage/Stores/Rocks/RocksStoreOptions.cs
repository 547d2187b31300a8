namespace Granary.Storage.Stores.Rocks;

/// <summary>Where a <see cref="RocksStore"/> is and how much memory it takes.</summary>
public sealed record RocksStoreOptions
{
    // One is written, one is drained into a batch that is as large, and one is spare.
    private const int Tables = 4;

    // A larger table would take long to drain, and a scan may have to sort it.
    private const int MaxTableBytes = 4 << 20;

    public required string Directory { get; init; }

    /// <summary>Whether nothing may be changed: every write fails.</summary>
    public bool ReadOnly { get; init; }

    /// <summary>Whether files are rewritten in the background from the start, or from <see cref="RocksStore.BeginCompactions"/> on.</summary>
    public bool CompactsAtOnce { get; init; } = true;

    /// <summary>Below this files would be too many and too small.</summary>
    public const long MinMemoryBytes = 12 << 20;

    public const long DefaultMemoryBytes = 192 << 20;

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

    /// <summary>Bytes of one table of a <see cref="Lagging.LaggingStore"/> in front of the store.</summary>
    public int TableBytes { get; init; } = MaxTableBytes;

    /// <summary>Bytes of written data held in memory before it goes to files.</summary>
    public long MemtableBytes { get; init; } = DefaultMemoryBytes / 3;

    /// <summary>
    /// Entries that a cursor passes over before it pauses: deleted ones, and what they hide. More than the few that one key can have before
    /// RocksDB jumps over the rest of them, else the cursor would not get on.
    /// </summary>
    public int EntriesPerPause { get; init; } = 4096;

    /// <summary>Bytes of the newest pairs held in memory, to be found at once; 0 for none, where much is written and little looked up.</summary>
    public long ValueCacheBytes { get; init; }

    /// <summary>Bytes of file blocks held in memory.</summary>
    public long BlockCacheBytes { get; init; } = DefaultMemoryBytes - (DefaultMemoryBytes / 3);
}
