using System.Runtime.InteropServices.Marshalling;

namespace Granary.Storage.Stores.Rocks;

/// <summary>How RocksDB is set up for a store: the database, and each family by how it is read. It has a copy of all this once it is open.</summary>
internal sealed unsafe class RocksSetup : IDisposable
{
    // RocksDB's numbers for its choices.
    private const int WarningsOnly = 2;
    private const int Lz4 = 4;
    private const int IndexInPartitions = 2;

    // Who looks up one pair reads its block for it.
    private const nuint SmallBlockBytes = 4 << 10;
    private const nuint BlockBytes = 8 << 10;

    // Of an index or a filter.
    private const ulong PartitionBytes = 32 << 10;

    // A file is rewritten once half of so many entries in a row are deletions.
    private const int DeletionsWindow = 8192;

    // Files of history that have just been written lie on top of each other until there are so many, twice as many as usual: little is read there.
    private const int HistoryFilesOnTop = 8;

    // A file that is being written goes to the disk in such pieces. All at once, at its end, it would hold up the flushes of the log.
    private const ulong SyncBytes = 1 << 20;

    private readonly RocksStoreOptions _options;
    private readonly nint _cache;
    private readonly nint _database;
    private readonly nint[] _families;

    public RocksSetup(RocksStoreOptions options)
    {
        _options = options;
        _cache = Native.rocksdb_cache_create_lru((nuint)options.BlockCacheBytes);
        _database = Database();
        _families = [.. Families.All.Select(OfFamily)];
    }

    /// <summary>Opens the database.</summary>
    /// <returns>The native handles of the database and of its families, by their number.</returns>
    /// <exception cref="RocksException">It cannot be opened.</exception>
    public (nint Database, nint[] Families) Open()
    {
        var names = Families.All.Select(static family => (nint)Utf8StringMarshaller.ConvertToUnmanaged(NameOf(family))).ToArray();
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

    /// <summary>What RocksDB calls a family. It insists on one of the name default.</summary>
    public static string NameOf(Family family) => family == Family.Meta ? "default" : family.ToString().ToLowerInvariant();

    public void Dispose()
    {
        Native.rocksdb_options_destroy(_database);
        Array.ForEach(_families, Native.rocksdb_options_destroy);
        Native.rocksdb_cache_destroy(_cache);
    }

    private nint Database()
    {
        var database = Native.rocksdb_options_create();
        Native.rocksdb_options_set_create_if_missing(database, 1);
        Native.rocksdb_options_set_create_missing_column_families(database, 1);
        Native.rocksdb_options_set_db_write_buffer_size(database, (nuint)_options.MemtableBytes);
        Native.rocksdb_options_set_max_open_files(database, 512);
        Native.rocksdb_options_set_keep_log_file_num(database, 2);
        Native.rocksdb_options_set_stats_dump_period_sec(database, 0);
        Native.rocksdb_options_set_info_log_level(database, WarningsOnly);
        Native.rocksdb_options_set_atomic_flush(database, 1);
        Native.rocksdb_options_set_max_background_jobs(database, 2);
        Native.rocksdb_options_set_bytes_per_sync(database, SyncBytes);

        // One thread writes. Only then does a key find its place next to the place of the one before it.
        Native.rocksdb_options_set_allow_concurrent_memtable_write(database, 0);
        return database;
    }

    private nint OfFamily(Family family)
    {
        var options = Native.rocksdb_options_create();
        Native.rocksdb_options_set_write_buffer_size(options, (nuint)_options.MemtableBytes);
        Native.rocksdb_options_set_max_write_buffer_number(options, 4);
        SetUnnamed(options);
        Native.rocksdb_options_set_compression(options, Lz4);
        Native.rocksdb_options_set_level_compaction_dynamic_level_bytes(options, 1);
        Native.rocksdb_options_set_disable_auto_compactions(options, _options.CompactsAtOnce ? 0 : 1);
        if (family is Family.Latest or Family.LeaseKeys)
        {
            // Cursors pass over what is deleted there until it is gone. History and events are read behind what a compaction has deleted.
            Native.rocksdb_options_add_compact_on_deletion_collector_factory(options, DeletionsWindow, DeletionsWindow / 2);
        }

        if (family is Family.History)
        {
            Native.rocksdb_options_set_level0_file_num_compaction_trigger(options, HistoryFilesOnTop);
        }

        var table = Table(family);
        Native.rocksdb_options_set_block_based_table_factory(options, table);
        Native.rocksdb_block_based_options_destroy(table);
        return options;
    }

    // RocksDB has no calls of its own for these. The place of the last key is kept for each first byte. And a file at the bottom is not rewritten for what a
    // snapshot held when it was made, which with a snapshot for each batch would be every file.
    private static void SetUnnamed(nint options)
    {
        byte* error = null;
        fixed (byte* setting = "memtable_insert_with_hint_prefix_extractor=fixed:1;bottommost_file_compaction_delay=86400"u8)
        {
            Native.rocksdb_get_options_from_string(options, setting, options, &error);
        }

        RocksException.ThrowIf(error);
    }

    /// <summary>The files of a family. All share one cache.</summary>
    private nint Table(Family family)
    {
        var table = Native.rocksdb_block_based_options_create();
        Native.rocksdb_block_based_options_set_block_cache(table, _cache);
        Native.rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
        Native.rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
        Native.rocksdb_block_based_options_set_block_size(table, family is Family.Latest ? SmallBlockBytes : BlockBytes);

        // Index and filter in partitions: as one block, those of a file with very many keys are larger than a shard of the cache, and would be read
        // again for every pair that is looked up.
        Native.rocksdb_block_based_options_set_index_type(table, IndexInPartitions);
        Native.rocksdb_block_based_options_set_metadata_block_size(table, PartitionBytes);
        if (family is Family.Latest)
        {
            Native.rocksdb_block_based_options_set_filter_policy(table, Native.rocksdb_filterpolicy_create_bloom_full(10));
            Native.rocksdb_block_based_options_set_partition_filters(table, 1);
        }

        return table;
    }
}
