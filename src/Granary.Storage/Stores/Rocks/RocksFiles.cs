using System.Globalization;
using System.Runtime.InteropServices;

namespace Granary.Storage.Stores.Rocks;

/// <summary>Lists the files of a store that can hold keys or values: table files, blob files and manifests.</summary>
internal sealed unsafe class RocksFiles(RocksStore store)
{
    /// <summary>The names of those that the current state does not use: they are obsolete, or still being written.</summary>
    public HashSet<string> Unused()
    {
        var directory = store.Options.Directory;
        var names = Directory.EnumerateFiles(directory).Select(static path => Path.GetFileName(path)).Where(MayHoldData).ToHashSet();
        names.ExceptWith(Tables());
        names.ExceptWith(BlobFiles.Families.SelectMany(Blobs).Select(static file => $"{file.Number:D6}.blob"));
        using var current = new StreamReader(
            File.Open(Path.Combine(directory, "CURRENT"), FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete));
        names.Remove(current.ReadToEnd().TrimEnd());
        return names;
    }

    /// <summary>The blob files of a family. The C API lists them only as text.</summary>
    public List<(long Number, bool HasGarbage)> Blobs(Family family)
    {
        const string NumberLabel = "blob_file_number: ";
        return
        [
            .. Describe(family).Split('\n').Where(static line => line.StartsWith(NumberLabel, StringComparison.Ordinal))
                .Select(static line => (NumberAfter(line, NumberLabel), NumberAfter(line, "garbage_blob_count: ") > 0)),
        ];
    }

    private static bool MayHoldData(string name) =>
        Path.GetExtension(name) is ".sst" or ".blob" || name.StartsWith("MANIFEST-", StringComparison.Ordinal);

    private static long NumberAfter(string line, string label) =>
        long.Parse(line.Split(label)[1].Split(' ')[0], CultureInfo.InvariantCulture);

    private List<string> Tables()
    {
        store.Enter();
        var files = Native.rocksdb_livefiles(store.Handle);
        try
        {
            return [.. Enumerable.Range(0, Native.rocksdb_livefiles_count(files)).Select(NameOf)];
        }
        finally
        {
            Native.rocksdb_livefiles_destroy(files);
            store.Leave();
        }

        string NameOf(int file) => Path.GetFileName(Marshal.PtrToStringUTF8((nint)Native.rocksdb_livefiles_name(files, file))!);
    }

    private string Describe(Family family)
    {
        store.Enter();
        byte* text = null;
        try
        {
            fixed (byte* name = "rocksdb.sstables"u8)
            {
                text = Native.rocksdb_property_value_cf(store.Handle, store.HandleOf(family), name);
            }

            return Marshal.PtrToStringUTF8((nint)text) ?? throw new IOException("RocksDB does not list the store's files.");
        }
        finally
        {
            Native.rocksdb_free(text);
            store.Leave();
        }
    }
}
