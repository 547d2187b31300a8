using System.Runtime.InteropServices.Marshalling;

namespace Granary.Storage.Stores.Rocks;

// Rewrites the store's files. RocksDB's own garbage collection stays off: each RocksDB compaction would rewrite a quarter of all blobs.
public sealed unsafe partial class RocksStore
{
    // Everything is rewritten, but no file twice.
    private const byte ForceBottommostLevel = 3;
    private const int ForceGarbageCollection = 0;

    private const int MaxRepeatedSteps = 2;

    // The free space below which a server rejects writes.
    private const long ReserveBytes = 512L << 20;

    // Held while files are rewritten.
    private readonly Lock _reclaiming = new();

    private volatile bool _usesBlobFiles;
    private long _borrowedBytes;
    private long _blobCollections;

    /// <summary>Whether large values are stored in blob files.</summary>
    public bool UsesBlobFiles => _usesBlobFiles;

    /// <summary>The bytes of the values that were written since the store was opened, and are large enough for blob files.</summary>
    public long LargeValueBytes => _writer.LargeValueBytes;

    /// <summary>The disk space that the running step of a garbage collection or an erasure may use, until it ends.</summary>
    public long BorrowedBytes => Interlocked.Read(ref _borrowedBytes);

    /// <summary>The free space that a rewrite of table files needs. RocksDB replaces them in parts.</summary>
    public static long SpaceToRewrite(long tableBytes) => Math.Min(tableBytes, RocksSetup.MaxCompactionBytes + RocksSetup.TableFileBytes);

    /// <summary>Stores large values in blob files from now on, for good. Existing values move as their files are rewritten.</summary>
    /// <exception cref="RocksException">The change could not be stored.</exception>
    public void UseBlobFiles()
    {
        using var reclaiming = _reclaiming.EnterScope();
        Enter();
        var options = Native.rocksdb_options_create();
        var name = Utf8StringMarshaller.ConvertToUnmanaged(BlobFiles.Marker);
        try
        {
            byte* error = null;
            var marker = Native.rocksdb_create_column_family(Handle, options, name, &error);
            RocksException.ThrowIf(error);
            Native.rocksdb_column_family_handle_destroy(marker);
            _usesBlobFiles = true;
            SetOption(BlobFiles.Families, "enable_blob_files"u8, "true"u8);
        }
        finally
        {
            Utf8StringMarshaller.Free(name);
            Native.rocksdb_options_destroy(options);
            Leave();
        }
    }

    public void Reclaim(Family family, bool isThorough = false)
    {
        Rewrite(family, blobShare: 0);
        CollectGarbage(family, blobs => isThorough ? blobs.GarbageBytes > 0 : blobs.IsWasteful(0));
    }

    /// <summary>Rewrites the blob files of the families in which much of them is garbage. Slow if there are any.</summary>
    /// <param name="minGarbageBytes">The garbage that a family may keep while the disk has plenty of space.</param>
    /// <exception cref="IOException">Not all files could be rewritten; the data is unchanged.</exception>
    public void CollectGarbage(long minGarbageBytes)
    {
        try
        {
            CollectGarbage(Family.History, IsDue);
        }
        finally
        {
            // One family may free the space that the other lacks.
            CollectGarbage(Family.Latest, IsDue);
        }

        bool IsDue(BlobFiles blobs) => blobs.IsWasteful(minGarbageBytes) || (blobs.HasNoticeableGarbage && !HasSpaceFor(2 * ReserveBytes));
    }

    /// <summary>Returns whether the disk has space for so many more bytes. A garbage collection stops if it has not.</summary>
    public Func<long, bool> HasSpaceFor { get; set; } = static _ => true;

    // Rewritten blobs go to the newest files. So this passes over the files about once, even if writes keep adding garbage.
    private void CollectGarbage(Family family, Func<BlobFiles, bool> isDue)
    {
        using var reclaiming = _reclaiming.EnterScope();
        var (blobs, repeats) = (BlobsOf(family), MaxRepeatedSteps);
        for (var left = blobs.Count; left > 0 && isDue(blobs); blobs = BlobsOf(family))
        {
            var files = blobs.FilesPerStep;
            while (files > 1 && !HasSpaceFor(blobs.SpaceToRewrite(files) + ReserveBytes))
            {
                files /= 2;
            }

            if (!HasSpaceFor(blobs.SpaceToRewrite(files)))
            {
                throw new IOException($"The disk of {_directory} has too little free space to rewrite the store's blob files.");
            }

            // RocksDB rounds the number of files down.
            RewriteWithin(blobs.SpaceToRewrite(files), family, Math.Min(1, (files + 0.5) / blobs.Count));
            Interlocked.Increment(ref _blobCollections);

            // RocksDB skips the files that a concurrent automatic compaction has just written, and then collects nothing.
            var mayHaveSkipped = BlobsOf(family).GarbageBytes >= blobs.GarbageBytes;
            left -= mayHaveSkipped && repeats-- > 0 ? 0 : files;
        }
    }

    private BlobFiles BlobsOf(Family family) => !_usesBlobFiles ? default : Using(() => new BlobFiles(
        Property("rocksdb.num-blob-files"u8, family),
        Property("rocksdb.live-blob-file-size"u8, family),
        Property("rocksdb.live-blob-file-garbage-size"u8, family),
        Property("rocksdb.live-sst-files-size"u8, family)));

    // The disk's budget does not count the borrowed space against writes.
    private void RewriteWithin(long borrowedBytes, Family family, double blobShare)
    {
        using var reclaiming = _reclaiming.EnterScope();
        Interlocked.Exchange(ref _borrowedBytes, borrowedBytes);
        try
        {
            Rewrite(family, blobShare);
        }
        finally
        {
            Interlocked.Exchange(ref _borrowedBytes, 0);
        }
    }

    /// <summary>Rewrites a family's table files, and the given share of its blob files, from the oldest on.</summary>
    private void Rewrite(Family family, double blobShare)
    {
        using var reclaiming = _reclaiming.EnterScope();
        if (Failure is { } failure)
        {
            // RocksDB would skip the compaction without counting an error.
            throw new IOException($"Could not rewrite the store's files: {failure}.");
        }

        Enter();
        var options = Native.rocksdb_compactoptions_create();
        try
        {
            // Include the last level: an automatic RocksDB compaction may have moved entries there that a snapshot still pinned.
            Native.rocksdb_compactoptions_set_bottommost_level_compaction(options, ForceBottommostLevel);
            if (blobShare > 0)
            {
                Native.rocksdb_compactoptions_set_blob_garbage_collection_policy(options, ForceGarbageCollection);
                Native.rocksdb_compactoptions_set_blob_garbage_collection_age_cutoff(options, blobShare);
            }

            var errors = BackgroundErrors;
            Native.rocksdb_compact_range_cf_opt(Handle, _handles[(int)family], options, null, 0, null, 0);
            if (BackgroundErrors > errors)
            {
                CheckForFailure();
                var reason = Failure ?? $"the disk of {_directory} is full, or has failed; see the file LOG in that directory";
                throw new IOException($"Could not rewrite the store's files: {reason}.");
            }
        }
        finally
        {
            Native.rocksdb_compactoptions_destroy(options);
            Activity.Signal();
            Leave();
        }
    }
}
