using System.Runtime.InteropServices.Marshalling;

namespace Granary.Storage.Stores.Rocks;

/// <summary>The RocksDB options for the database and for each family, tuned to its read pattern. RocksDB copies them when it opens.</summary>
internal sealed unsafe class RocksSetup : IDisposable
{
    /// <summary>
    /// The table files that one RocksDB compaction rewrites, give or take one file. It needs that much free space, because it deletes them
    /// only at its end. RocksDB's default is 1.6 GB.
    /// </summary>
    public const long MaxCompactionBytes = 256 << 20;

    /// <summary>RocksDB's default size of a table file.</summary>
    public const long TableFileBytes = 64 << 20;

    // Values of RocksDB's enums.
    private const int WarningsOnly = 2;
    private const int Lz4 = 4;
    private const int IndexInPartitions = 2;
    private const int BlocksWithHashIndex = 1;

    // A point lookup reads a whole block for one key-value.
    private const nuint SmallBlockBytes = 4 << 10;
    private const nuint BlockBytes = 8 << 10;

    // A lookup decodes up to this many entries of a block. RocksDB's default is 16.
    private const int HistoryEntriesPerRestart = 4;

    // The size of an index or filter partition.
    private const ulong PartitionBytes = 32 << 10;

    // A file is compacted when half of this many consecutive entries are tombstones.
    private const int DeletionsWindow = 8192;

    // The number of level 0 files that triggers a RocksDB compaction of history. It is twice the default, because history is rarely read.
    private const int HistoryFilesOnTop = 8;

    // The size of a memtable's filter, as a part of the memtable's: eight bits for each version of 1 KiB.
    private const double MemtableFilterRatio = 0.001;

    // Files are synced in chunks of this size while they are written. One large sync at the end would stall the commit log's flushes.
    private const ulong SyncBytes = 1 << 20;

    private readonly RocksStoreOptions _options;
    private readonly StoreMemory _memory;
    private readonly bool _usesBlobFiles;
    private readonly nint _database;
    private readonly nint[] _families;

    public RocksSetup(RocksStoreOptions options, StoreMemory memory, bool usesBlobFiles)
    {
        _options = options;
        _memory = memory;
        _usesBlobFiles = usesBlobFiles;
        _database = Database();
        _families = [.. Families.All.Select(OfFamily), .. usesBlobFiles ? [OfFamily(Family.Meta)] : Array.Empty<nint>()];
    }

    /// <summary>Opens the database.</summary>
    /// <returns>The native handles of the database and of its families, by their number.</returns>
    /// <exception cref="RocksException">The database cannot be opened.</exception>
    public (nint Database, nint[] Families) Open()
    {
        var names = Families.All.Select(NameOf).Append(BlobFiles.Marker).Take(_families.Length)
            .Select(static name => (nint)Utf8StringMarshaller.ConvertToUnmanaged(name)).ToArray();
        var path = Utf8StringMarshaller.ConvertToUnmanaged(_options.Directory);
        var handles = new nint[names.Length];
        byte* error = null;
        try
        {
            fixed (nint* n = names, o = _families, h = handles)
            {
                var database = _options.ReadOnly
                    ? Native.rocksdb_open_for_read_only_column_families(_database, path, names.Length, (byte**)n, o, h, 0, &error)
                    : Native.rocksdb_open_column_families(_database, path, names.Length, (byte**)n, o, h, &error);
                RocksException.ThrowIf(error);
                return (database, handles);
            }
        }
        finally
        {
            Utf8StringMarshaller.Free(path);
            Array.ForEach(names, static name => Utf8StringMarshaller.Free((byte*)name));
        }
    }

    /// <summary>RocksDB's name for a family. RocksDB requires one that is named "default".</summary>
    public static string NameOf(Family family) => family == Family.Meta ? "default" : family.ToString().ToLowerInvariant();

    /// <summary>The native options of a family.</summary>
    public nint OptionsOf(Family family) => _families[(int)family];

    public void Dispose()
    {
        Native.rocksdb_options_destroy(_database);
        Array.ForEach(_families, Native.rocksdb_options_destroy);
    }

    private nint Database()
    {
        var database = Native.rocksdb_options_create();
        Native.rocksdb_options_set_create_if_missing(database, 1);
        Native.rocksdb_options_set_create_missing_column_families(database, 1);
        Native.rocksdb_options_set_write_buffer_manager(database, _memory.Memtables);
        Native.rocksdb_options_set_max_open_files(database, _options.MaxOpenFiles);
        Native.rocksdb_options_set_keep_log_file_num(database, 2);
        Native.rocksdb_options_set_stats_dump_period_sec(database, 0);
        Native.rocksdb_options_set_stats_persist_period_sec(database, 0);
        Native.rocksdb_options_set_info_log_level(database, WarningsOnly);
        Native.rocksdb_options_set_atomic_flush(database, 1);
        Native.rocksdb_options_set_bytes_per_sync(database, SyncBytes);

        // The threads belong to the process. One store's long job must not hold up all others.
        var jobs = _options.SharedBlocks is null ? 2 : RocksStoreOptions.SharedBackgroundJobs;
        Native.rocksdb_options_set_max_background_jobs(database, jobs);

        // A scan reads each blob file from front to back, and relies on the system to read ahead.
        Native.rocksdb_options_set_advise_random_on_open(database, 0);

        // There is only one writer, and insert hints (start at the previous key's position) work only without concurrent writes.
        Native.rocksdb_options_set_allow_concurrent_memtable_write(database, 0);
        return database;
    }

    private nint OfFamily(Family family)
    {
        var options = Native.rocksdb_options_create();
        Native.rocksdb_options_set_write_buffer_size(options, (nuint)_options.MemtableBytes);
        Native.rocksdb_options_set_max_write_buffer_number(options, 4);
        Native.rocksdb_options_set_max_compaction_bytes(options, MaxCompactionBytes);
        SetUnnamed(options);
        Native.rocksdb_options_set_compression(options, Lz4);
        Native.rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
        Native.rocksdb_options_set_disable_auto_compactions(options, _options.CompactsImmediately ? 0 : 1);
        if (family is Family.Latest or Family.LeaseKeys)
        {
            // Cursors skip the tombstones in these families until RocksDB removes them. Reads of history and events start after the compacted part.
            Native.rocksdb_options_add_compact_on_deletion_collector_factory(options, DeletionsWindow, DeletionsWindow / 2);
        }

        if (family is Family.History)
        {
            Native.rocksdb_options_set_level0_file_num_compaction_trigger(options, HistoryFilesOnTop);

            // A watcher that catches up looks up each large version here, and most of them are in files.
            Native.rocksdb_options_set_memtable_whole_key_filtering(options, 1);
            Native.rocksdb_options_set_memtable_prefix_bloom_size_ratio(options, MemtableFilterRatio);
        }

        if (BlobFiles.Families.Contains(family))
        {
            Native.rocksdb_options_set_enable_blob_files(options, _usesBlobFiles ? (byte)1 : (byte)0);
            Native.rocksdb_options_set_min_blob_size(options, BlobFiles.MinValueBytes);
            Native.rocksdb_options_set_blob_file_size(options, BlobFiles.MaxFileBytes);
            Native.rocksdb_options_set_blob_compression_type(options, Lz4);
        }

        var table = Table(family);
        Native.rocksdb_options_set_block_based_table_factory(options, table);
        Native.rocksdb_block_based_options_destroy(table);
        return options;
    }

    // The C API has no setters for these options. The first keeps an insert hint for each first key byte. The second delays rewriting a bottommost file for
    // entries that a snapshot pinned when the file was created. With a snapshot per batch, that would affect every file.
    private static void SetUnnamed(nint options)
    {
        byte* error = null;
        fixed (byte* setting = "memtable_insert_with_hint_prefix_extractor=fixed:1;bottommost_file_compaction_delay=86400"u8)
        {
            Native.rocksdb_get_options_from_string(options, setting, options, &error);
        }

        RocksException.ThrowIf(error);
    }

    /// <summary>The table file options of a family. All families share one block cache.</summary>
    private nint Table(Family family)
    {
        var servesLookups = family is Family.Latest or Family.History;
        var table = Native.rocksdb_block_based_options_create();
        Native.rocksdb_block_based_options_set_block_cache(table, _memory.Blocks.Handle);
        Native.rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
        Native.rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
        Native.rocksdb_block_based_options_set_block_size(table, servesLookups ? SmallBlockBytes : BlockBytes);
        if (family is Family.History)
        {
            // The entries are short references to blobs, so a block has many to search.
            Native.rocksdb_block_based_options_set_data_block_index_type(table, BlocksWithHashIndex);
            Native.rocksdb_block_based_options_set_block_restart_interval(table, HistoryEntriesPerRestart);
        }

        // Partition the index and the filter. As single blocks, those of a file with very many keys exceed a cache shard, and every lookup would read them
        // again.
        Native.rocksdb_block_based_options_set_index_type(table, IndexInPartitions);
        Native.rocksdb_block_based_options_set_metadata_block_size(table, PartitionBytes);
        if (servesLookups)
        {
            Native.rocksdb_block_based_options_set_filter_policy(table, Native.rocksdb_filterpolicy_create_bloom_full(10));
            Native.rocksdb_block_based_options_set_partition_filters(table, 1);
        }

        return table;
    }
}
