using System.Runtime.InteropServices;
using System.Runtime.InteropServices.Marshalling;

namespace Granary.Storage.Stores.Rocks;

/// <summary>
/// What can be read from a database of any format without writing to its directory. Only the default column family is opened, because it is the one
/// that every format has, and because that keeps the cost independent of the amount of data.
/// </summary>
/// <param name="MetaValue">The value of the requested key in <see cref="Family.Meta"/>; null if it has none.</param>
/// <param name="UnknownFamilies">The column families that this release does not know.</param>
internal sealed unsafe record RocksProbe(byte[]? MetaValue, IReadOnlyList<string> UnknownFamilies)
{
    // With no limit, RocksDB starts threads that open every table file in advance.
    private const int MaxOpenFiles = 64;

    /// <exception cref="StoreDamagedException">A file of the database is damaged or missing.</exception>
    public static RocksProbe Read(string directory, ReadOnlySpan<byte> metaKey)
    {
        var options = Native.rocksdb_options_create();
        var path = Utf8StringMarshaller.ConvertToUnmanaged(directory);
        try
        {
            Native.rocksdb_options_set_max_open_files(options, MaxOpenFiles);
            Native.rocksdb_options_set_stats_dump_period_sec(options, 0);
            var known = Families.All.Select(RocksSetup.NameOf).Append(BlobFiles.Marker);
            return new RocksProbe(ReadMeta(options, path, metaKey), [.. ListFamilies(directory).Except(known)]);
        }
        catch (RocksException exception)
        {
            throw new StoreDamagedException(directory, exception);
        }
        finally
        {
            Utf8StringMarshaller.Free(path);
            Native.rocksdb_options_destroy(options);
        }
    }

    /// <exception cref="RocksException">The database's manifest cannot be read.</exception>
    public static string[] ListFamilies(string directory)
    {
        var options = Native.rocksdb_options_create();
        var path = Utf8StringMarshaller.ConvertToUnmanaged(directory);
        byte* error = null;
        nuint count = 0;
        var list = Native.rocksdb_list_column_families(options, path, &count, &error);
        Utf8StringMarshaller.Free(path);
        Native.rocksdb_options_destroy(options);
        var names = new string[count];
        for (var i = 0; i < names.Length; i++)
        {
            names[i] = Marshal.PtrToStringUTF8((nint)list[i])!;
        }

        Native.rocksdb_list_column_families_destroy(list, count);
        RocksException.ThrowIf(error);
        return names;
    }

    private static byte[]? ReadMeta(nint options, byte* path, ReadOnlySpan<byte> key)
    {
        byte* error = null;
        nint database;
        nint family;
        fixed (byte* name = "default"u8)
        {
            database = Native.rocksdb_open_for_read_only_column_families(options, path, 1, &name, &options, &family, 0, &error);
        }

        RocksException.ThrowIf(error);
        var readOptions = Native.rocksdb_readoptions_create();
        try
        {
            nint pinned;
            fixed (byte* k = key)
            {
                pinned = Native.rocksdb_get_pinned_cf(database, readOptions, family, k, (nuint)key.Length, &error);
            }

            RocksException.ThrowIf(error);
            if (pinned == 0)
            {
                return null;
            }

            var value = RocksView.ValueOf(pinned).ToArray();
            Native.rocksdb_pinnableslice_destroy(pinned);
            return value;
        }
        finally
        {
            Native.rocksdb_readoptions_destroy(readOptions);
            Native.rocksdb_column_family_handle_destroy(family);
            Native.rocksdb_close(database);
        }
    }
}
