using System.Runtime.InteropServices.Marshalling;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Writes the sorted changes of each family as one table file, and adds that to the database. Not atomic.</summary>
/// <param name="store">The database.</param>
/// <param name="setup">The options of its table files.</param>
/// <param name="path">The temporary name of each file.</param>
internal sealed unsafe class FileIngestion(RocksStore store, RocksSetup setup, string path) : IChangeWriter, IDisposable
{
    private readonly byte* _path = Utf8StringMarshaller.ConvertToUnmanaged(path);
    private readonly nint _fileOptions = Native.rocksdb_envoptions_create();
    private readonly nint _options = Native.rocksdb_ingestexternalfileoptions_create();
    private nint _writer;
    private Family? _family;

    public void Put(Family family, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        byte* error = null;
        fixed (byte* k = key, v = value)
        {
            Native.rocksdb_sstfilewriter_put(WriterOf(family), k, (nuint)key.Length, v, (nuint)value.Length, &error);
        }

        RocksException.ThrowIf(error);
    }

    public void Delete(Family family, ReadOnlySpan<byte> key)
    {
        byte* error = null;
        fixed (byte* k = key)
        {
            Native.rocksdb_sstfilewriter_delete(WriterOf(family), k, (nuint)key.Length, &error);
        }

        RocksException.ThrowIf(error);
    }

    public void DeleteRange(Family family, ReadOnlySpan<byte> start, ReadOnlySpan<byte> end) => throw new NotSupportedException();

    /// <summary>Adds the open file, if there is one, to the database.</summary>
    public void FinishFile()
    {
        if (_family is not { } family)
        {
            return;
        }

        byte* error = null;
        Native.rocksdb_sstfilewriter_finish(_writer, &error);
        RocksException.ThrowIf(error);
        CloseWriter();
        var file = _path;
        Native.rocksdb_ingestexternalfileoptions_set_move_files(_options, 1);

        // RocksDB has dropped the file from the page cache. Verifying it reads it back in order, which later lookups would do at random.
        var isLookedUp = family == RocksStore.CachedFamily;
        Native.rocksdb_ingestexternalfileoptions_set_verify_checksums_before_ingest(_options, isLookedUp ? (byte)1 : (byte)0);
        Native.rocksdb_ingest_external_file_cf(store.Handle, store.HandleOf(family), &file, 1, _options, &error);
        RocksException.ThrowIf(error);
    }

    public void Dispose()
    {
        CloseWriter();
        Native.rocksdb_ingestexternalfileoptions_destroy(_options);
        Native.rocksdb_envoptions_destroy(_fileOptions);
        Utf8StringMarshaller.Free(_path);
    }

    private nint WriterOf(Family family)
    {
        if (family != _family)
        {
            FinishFile();

            // If the name still exists, it may be a hard link to a file of the database.
            File.Delete(path);
            _family = family;
            _writer = Native.rocksdb_sstfilewriter_create(_fileOptions, setup.OptionsOf(family));
            byte* error = null;
            Native.rocksdb_sstfilewriter_open(_writer, _path, &error);
            RocksException.ThrowIf(error);
        }

        return _writer;
    }

    private void CloseWriter()
    {
        if (_family is not null)
        {
            Native.rocksdb_sstfilewriter_destroy(_writer);
            _family = null;
        }
    }
}
