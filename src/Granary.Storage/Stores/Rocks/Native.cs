using System.Reflection;
using System.Runtime.InteropServices;
using Granary.Platform;

namespace Granary.Storage.Stores.Rocks;

/// <summary>
/// The functions of RocksDB's C API that the store uses, under their original names; see <c>rocksdb/c.h</c>. An <c>error</c> parameter receives a message for
/// <see cref="RocksException.ThrowIf"/> to check.
/// </summary>
internal static unsafe partial class Native
{
    private const string Library = "rocksdb";

    static Native()
    {
        SystemLibraries.ShareCppLibrary();
        NativeLibrary.SetDllImportResolver(typeof(Native).Assembly, Find);
    }

    // The package has a second build for musl. It comes first there: with a compatibility package, the build for glibc loads and then
    // crashes on a missing symbol.
    private static nint Find(string name, Assembly assembly, DllImportSearchPath? path)
    {
        var (first, second) = SystemLibraries.IsMusl ? ($"{Library}-musl", Library) : (Library, $"{Library}-musl");
        return name == Library ? Load(first) ?? Load(second) ?? 0 : 0;

        nint? Load(string file) => NativeLibrary.TryLoad(file, assembly, path, out var library) ? library : null;
    }

    // The database.
    [LibraryImport(Library)]
    public static partial nint rocksdb_open_column_families(nint options, byte* name, int count, byte** familyNames, nint* familyOptions, nint* families, byte** error);

    [LibraryImport(Library)]
    public static partial nint rocksdb_open_for_read_only_column_families(nint options, byte* name, int count, byte** familyNames, nint* familyOptions, nint* families, byte failsOnLog, byte** error);

    [LibraryImport(Library)]
    public static partial byte** rocksdb_list_column_families(nint options, byte* name, nuint* count, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_list_column_families_destroy(byte** list, nuint count);

    [LibraryImport(Library)]
    public static partial void rocksdb_column_family_handle_destroy(nint family);

    [LibraryImport(Library)]
    public static partial void rocksdb_close(nint database);

    [LibraryImport(Library)]
    public static partial void rocksdb_free(void* memory);

    [LibraryImport(Library)]
    public static partial int rocksdb_property_int_cf(nint database, nint family, byte* name, ulong* value);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_property_value_cf(nint database, nint family, byte* name);

    [LibraryImport(Library)]
    public static partial ulong rocksdb_get_latest_sequence_number(nint database);

    [LibraryImport(Library)]
    public static partial void rocksdb_set_db_options(nint database, int count, byte** names, byte** values, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_verify_checksum(nint database, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_set_options_cf(nint database, nint family, int count, byte** names, byte** values, byte** error);

    [LibraryImport(Library)]
    public static partial nint rocksdb_flushoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_flushoptions_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_flush_cfs(nint database, nint options, nint* families, int count, byte** error);

    [LibraryImport(Library)]
    public static partial nint rocksdb_compactoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_compactoptions_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_disable_manual_compaction(nint database);

    [LibraryImport(Library)]
    public static partial void rocksdb_compactoptions_set_bottommost_level_compaction(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_compact_range_cf_opt(nint database, nint family, nint options, byte* start, nuint startBytes, byte* end, nuint endBytes);

    // Lists the database's live files.
    [LibraryImport(Library)]
    public static partial nint rocksdb_livefiles(nint database);

    [LibraryImport(Library)]
    public static partial void rocksdb_livefiles_destroy(nint files);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_livefiles_name(nint files, int index);

    [LibraryImport(Library)]
    public static partial int rocksdb_livefiles_count(nint files);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_livefiles_column_family_name(nint files, int index);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_livefiles_largestkey(nint files, int index, nuint* bytes);

    [LibraryImport(Library)]
    public static partial nuint rocksdb_livefiles_size(nint files, int index);

    // Writes.
    [LibraryImport(Library)]
    public static partial nint rocksdb_writeoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_writeoptions_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_writeoptions_disable_WAL(nint options, int disable);

    [LibraryImport(Library)]
    public static partial void rocksdb_write(nint database, nint options, nint batch, byte** error);

    [LibraryImport(Library)]
    public static partial nint rocksdb_writebatch_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_put_cf(nint batch, nint family, byte* key, nuint keyBytes, byte* value, nuint valueBytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_delete_cf(nint batch, nint family, byte* key, nuint keyBytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_delete_range_cf(nint batch, nint family, byte* start, nuint startBytes, byte* end, nuint endBytes);

    [LibraryImport(Library)]
    public static partial byte* rocksdb_writebatch_data(nint batch, nuint* bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_clear(nint batch);

    [LibraryImport(Library)]
    public static partial void rocksdb_writebatch_destroy(nint batch);

    // Ingestion.
    [LibraryImport(Library)]
    public static partial nint rocksdb_envoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_envoptions_destroy(nint options);

    [LibraryImport(Library)]
    public static partial nint rocksdb_sstfilewriter_create(nint fileOptions, nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_sstfilewriter_open(nint writer, byte* path, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_sstfilewriter_put(nint writer, byte* key, nuint keyBytes, byte* value, nuint bytes, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_sstfilewriter_delete(nint writer, byte* key, nuint keyBytes, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_sstfilewriter_finish(nint writer, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_sstfilewriter_destroy(nint writer);

    [LibraryImport(Library)]
    public static partial nint rocksdb_ingestexternalfileoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_ingestexternalfileoptions_set_move_files(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_ingestexternalfileoptions_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_ingest_external_file_cf(
        nint database, nint family, byte** paths, nuint count, nint options, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_ingestexternalfileoptions_set_verify_checksums_before_ingest(nint options, byte value);

    // Reads.
    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_read_tier(nint options, int tier);

    [LibraryImport(Library)]
    public static partial void rocksdb_batched_multi_get_cf(
        nint database, nint options, nint family, nuint count, byte** keys, nuint* keyBytes, nint* values, byte** errors, byte isSorted);

    [LibraryImport(Library)]
    public static partial nint rocksdb_create_snapshot(nint database);

    [LibraryImport(Library)]
    public static partial void rocksdb_release_snapshot(nint database, nint snapshot);

    [LibraryImport(Library)]
    public static partial nint rocksdb_readoptions_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_snapshot(nint options, nint snapshot);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_max_skippable_internal_keys(nint options, ulong count);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_fill_cache(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_readahead_size(nint options, nuint bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_auto_readahead_size(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_iterate_upper_bound(nint options, byte* key, nuint bytes);

    [LibraryImport(Library)]
    public static partial nint rocksdb_get_pinned_cf(nint database, nint options, nint family, byte* key, nuint keyBytes, byte** error);

    [LibraryImport(Library)]
    [SuppressGCTransition]
    public static partial byte* rocksdb_pinnableslice_value(nint slice, nuint* bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_pinnableslice_destroy(nint slice);

    [LibraryImport(Library)]
    public static partial nint rocksdb_create_iterator_cf(nint database, nint options, nint family);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_destroy(nint iterator);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_seek(nint iterator, byte* key, nuint bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_next(nint iterator);

    [LibraryImport(Library)]
    [SuppressGCTransition]
    public static partial byte rocksdb_iter_valid(nint iterator);

    [LibraryImport(Library)]
    [SuppressGCTransition]
    public static partial byte* rocksdb_iter_key(nint iterator, nuint* bytes);

    [LibraryImport(Library)]
    [SuppressGCTransition]
    public static partial byte* rocksdb_iter_value(nint iterator, nuint* bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_iter_get_error(nint iterator, byte** error);

    // Options, with which it is opened.
    [LibraryImport(Library)]
    public static partial nint rocksdb_write_buffer_manager_create(nuint bytes, byte allowsStall);

    [LibraryImport(Library)]
    public static partial void rocksdb_write_buffer_manager_set_buffer_size(nint manager, nuint bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_write_buffer_manager_destroy(nint manager);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_stats_persist_period_sec(nint options, uint seconds);

    [LibraryImport(Library)]
    public static partial nint rocksdb_options_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_options_destroy(nint options);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_create_if_missing(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_create_missing_column_families(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_write_buffer_manager(nint options, nint manager);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_max_open_files(nint options, int count);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_keep_log_file_num(nint options, nuint count);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_stats_dump_period_sec(nint options, uint seconds);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_info_log_level(nint options, int level);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_atomic_flush(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_bytes_per_sync(nint options, ulong bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_max_background_jobs(nint options, int count);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_write_buffer_size(nint options, nuint bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_max_write_buffer_number(nint options, int count);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_allow_concurrent_memtable_write(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_get_options_from_string(nint options, byte* settings, nint changed, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_compression(nint options, int compression);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_level_compaction_dynamic_level_bytes(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_disable_auto_compactions(nint options, int value);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_level0_file_num_compaction_trigger(nint options, int count);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_add_compact_on_deletion_collector_factory(nint options, nuint window, nuint deletions);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_block_based_table_factory(nint options, nint table);

    [LibraryImport(Library)]
    public static partial nint rocksdb_cache_create_lru(nuint bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_cache_destroy(nint cache);

    [LibraryImport(Library)]
    public static partial void rocksdb_cache_set_capacity(nint cache, nuint capacity);

    [LibraryImport(Library)]
    public static partial nint rocksdb_filterpolicy_create_bloom_full(double bitsPerKey);

    [LibraryImport(Library)]
    public static partial nint rocksdb_block_based_options_create();

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_destroy(nint table);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_block_cache(nint table, nint cache);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_cache_index_and_filter_blocks(nint table, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(nint table, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_block_size(nint table, nuint bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_filter_policy(nint table, nint policy);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_index_type(nint table, int type);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_data_block_index_type(nint table, int type);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_block_restart_interval(nint table, int entries);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_metadata_block_size(nint table, ulong bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_block_based_options_set_partition_filters(nint table, byte value);

    [LibraryImport(Library)]
    public static partial nint rocksdb_create_column_family(nint database, nint options, byte* name, byte** error);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_advise_random_on_open(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_enable_blob_files(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_min_blob_size(nint options, ulong bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_blob_file_size(nint options, ulong bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_memtable_whole_key_filtering(nint options, byte isEnabled);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_memtable_prefix_bloom_size_ratio(nint options, double ratio);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_max_compaction_bytes(nint options, ulong bytes);

    [LibraryImport(Library)]
    public static partial void rocksdb_options_set_blob_compression_type(nint options, int type);

    [LibraryImport(Library)]
    public static partial void rocksdb_readoptions_set_allow_unprepared_value(nint options, byte value);

    [LibraryImport(Library)]
    public static partial void rocksdb_compactoptions_set_blob_garbage_collection_policy(nint options, int policy);

    [LibraryImport(Library)]
    public static partial void rocksdb_compactoptions_set_blob_garbage_collection_age_cutoff(nint options, double share);
}
