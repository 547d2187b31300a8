using System.Runtime.InteropServices;
using Granary.Platform;
using Granary.Storage.Stores.Caches;

namespace Granary.Storage.Stores.Rocks;

/// <summary>
/// A store in RocksDB with the write-ahead log disabled: the commit log is the only log. A crash loses unflushed writes, back to the same point in all
/// families (atomic flush), and replaying the log restores them.
/// </summary>
public sealed unsafe partial class RocksStore : IStore
{
    /// <summary>The family that serves point lookups: one for each write and each single-key range request.</summary>
    internal const Family CachedFamily = Family.Latest;

    private readonly nint[] _handles;
    private readonly RocksWriter _writer;
    private readonly StoreMemory _memory;
    private readonly string _directory;

    // Held while memtables are flushed.
    private readonly Lock _flushing = new();

    // Held while the database and the cache in front of it change together.
    private readonly Lock _writing = new();

    // Snapshots and cursors use the native database, so it is closed only after the last of them is disposed of.
    private readonly Lock _closing = new();
    private int _users;
    private bool _closed;

    /// <param name="options">The directory and the memory sizes.</param>
    /// <exception cref="StoreDamagedException">A file of the database is damaged or missing.</exception>
    public RocksStore(RocksStoreOptions options)
    {
        Options = options;
        _directory = options.Directory;
        EntriesPerPause = options.EntriesPerPause;
        if (!options.ReadOnly)
        {
            PrivateFiles.CreateDirectory(options.Directory);
        }

        _memory = new StoreMemory(options);
        try
        {
            _usesBlobFiles = IsIn(_directory) && RocksProbe.ListFamilies(_directory).Contains(BlobFiles.Marker);
            using var setup = new RocksSetup(options, _memory, _usesBlobFiles);
            (Handle, _handles) = setup.Open();
        }
        catch (RocksException exception)
        {
            _memory.Dispose();
            throw exception.IsFull ? new StoreFullException(options.Directory, exception) : new StoreDamagedException(options.Directory, exception);
        }

        _writer = new RocksWriter(Handle, _handles, Cache);
        RestrictFiles();
    }

    /// <summary>Whether there is a store in a directory.</summary>
    public static bool IsIn(string directory) => File.Exists(Path.Combine(directory, "CURRENT"));

    /// <summary>Signaled by writes, flushes, rewrites and misses of the value cache.</summary>
    public StoreActivity Activity { get; } = new();

    public VersionCache? Versions => _memory.Blocks.Versions;

    internal RocksStoreOptions Options { get; }

    /// <summary>The native database.</summary>
    internal nint Handle { get; }

    /// <summary>The newest values of <see cref="CachedFamily"/>, or null.</summary>
    internal ValueCache? Cache => _memory.Values;

    /// <summary>The number of skipped entries after which a cursor pauses.</summary>
    internal int EntriesPerPause { get; }

    // Without the known garbage in blob files, which is collected in the background.
    public long SizeBytes => Using(() => Math.Max(IStore.MinSizeBytes, Sum("rocksdb.live-sst-files-size"u8) + BlobBytes + UnflushedBytes));

    public long UnflushedBytes => Using(() => Sum("rocksdb.cur-size-all-mem-tables"u8));

    public StoreStatistics Statistics => Using(() => new StoreStatistics
    {
        SizeBytes = SizeBytes,
        BlobBytes = BlobBytes,
        MemtableBytes = UnflushedBytes,
        BlockCacheBytes = Property("rocksdb.block-cache-usage"u8, Family.Latest),
        PendingCompactionBytes = Sum("rocksdb.estimate-pending-compaction-bytes"u8),
        RunningCompactionsCount = Property("rocksdb.num-running-compactions"u8, Family.Latest),
        RunningFlushesCount = Property("rocksdb.num-running-flushes"u8, Family.Latest),
        SnapshotsCount = Property("rocksdb.num-snapshots"u8, Family.Latest),
        BlobCollectionsCount = Interlocked.Read(ref _blobCollections),
        KeysCount = Property("rocksdb.estimate-num-keys"u8, Family.Latest),
    });

    private long BlobBytes => BlobFiles.Families.Sum(family => BlobsOf(family).LiveBytes);

    /// <summary>Reads every block of every file and checks its checksum.</summary>
    /// <exception cref="StoreDamagedException">A checksum does not match. The message names a damaged table file.</exception>
    public void Verify()
    {
        Enter();
        try
        {
            byte* error = null;
            Native.rocksdb_verify_checksum(Handle, &error);
            RocksException.ThrowIf(error);

            // That call skips blob files.
            using var snapshot = Snapshot();
            foreach (var family in BlobFiles.Families.Where(family => BlobsOf(family).Count > 0))
            {
                using var cursor = snapshot.ScanOnce(family);
                while (cursor.MoveNext())
                {
                    // Each move reads a value and checks its checksum.
                }
            }
        }
        catch (RocksException exception)
        {
            throw new StoreDamagedException(_directory, exception);
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Enables background RocksDB compactions, if <see cref="RocksStoreOptions.CompactsImmediately"/> is off.</summary>
    public void BeginCompactions()
    {
        if (!Options.CompactsImmediately)
        {
            SetOption(Families.All, "disable_auto_compactions"u8, "false"u8);
        }
    }

    private void SetOption(IEnumerable<Family> families, ReadOnlySpan<byte> option, ReadOnlySpan<byte> setting)
    {
        Enter();
        try
        {
            fixed (byte* name = option, value = setting)
            {
                foreach (var family in families)
                {
                    byte* error = null;
                    Native.rocksdb_set_options_cf(Handle, HandleOf(family), 1, &name, &value, &error);
                    RocksException.ThrowIf(error);
                }
            }
        }
        finally
        {
            Leave();
        }
    }

    public IStoreBatch CreateBatch() => new RocksBatch();

    public void Write(IStoreBatch batch)
    {
        var changes = (RocksBatch)batch;
        WriteInOrder(changes);
        changes.Clear();
    }

    public IStoreSnapshot Snapshot()
    {
        Enter();

        // Read the write number first: the snapshot may or may not include a concurrent write.
        var upTo = _writer.Writes;
        return new RocksView(this, Native.rocksdb_create_snapshot(Handle), upTo);
    }

    public void Flush()
    {
        using var flushing = _flushing.EnterScope();
        Enter();
        var options = Native.rocksdb_flushoptions_create();
        try
        {
            byte* error = null;
            fixed (nint* families = _handles)
            {
                Native.rocksdb_flush_cfs(Handle, options, families, _handles.Length, &error);
            }

            RocksException.ThrowIf(error);
        }
        catch (RocksException exception) when (exception.IsFull)
        {
            throw new StoreFullException(_directory, exception);
        }
        finally
        {
            Native.rocksdb_flushoptions_destroy(options);
            Activity.Signal();
            Leave();
        }
    }

    public void Dispose()
    {
        lock (_closing)
        {
            if (_closed)
            {
                return;
            }

            _closed = true;
            _users++;
        }

        // Reclaim may still be running after its caller has canceled. Abort it, then wait for it and for any flush.
        Native.rocksdb_disable_manual_compaction(Handle);
        _reclaiming.Enter();
        _reclaiming.Exit();
        _flushing.Enter();
        _flushing.Exit();
        Leave();
        RestrictFiles();
    }

    /// <summary>Applies changes, all or nothing.</summary>
    /// <exception cref="StoreFullException">The disk is full.</exception>
    internal void WriteInOrder(IOrderedChanges changes)
    {
        using var writing = _writing.EnterScope();
        try
        {
            Activity.Signal();
            _writer.Write(changes);
        }
        catch (RocksException exception) when (exception.IsFull)
        {
            throw new StoreFullException(_directory, exception);
        }
    }

    /// <summary>Applies changes as table files, without a memtable. That is atomic only within a family.</summary>
    /// <exception cref="StoreFullException">The disk is full.</exception>
    internal void Ingest(IOrderedChanges changes)
    {
        using var writing = _writing.EnterScope();
        using var setup = new RocksSetup(Options, _memory, usesBlobFiles: false);
        using var files = new FileIngestion(this, setup, Path.Combine(_directory, "ingest.tmp"));
        using var empty = new RocksBatch();
        try
        {
            Cache?.Clear(_writer.Writes + 1);
            changes.AddTo(files);
            files.FinishFile();

            // This gives the change its number. Unlike an ingestion, a write also waits while RocksDB's compactions are far behind.
            _writer.Write(empty);
        }
        catch (RocksException exception) when (exception.IsFull)
        {
            throw new StoreFullException(_directory, exception);
        }
    }

    private long Sum(ReadOnlySpan<byte> property)
    {
        var sum = 0L;
        foreach (var family in Families.All)
        {
            sum += Property(property, family);
        }

        return sum;
    }

    /// <param name="name">The property name in null-terminated UTF-8, as a u8 literal is.</param>
    /// <param name="family">The family to query.</param>
    private long Property(ReadOnlySpan<byte> name, Family family)
    {
        ulong value = 0;
        fixed (byte* n = name)
        {
            return Native.rocksdb_property_int_cf(Handle, HandleOf(family), n, &value) == 0 ? (long)value : 0;
        }
    }

    /// <summary>The native handle of a family.</summary>
    internal nint HandleOf(Family family) => _handles[(int)family];

    /// <summary>The files of a family: the largest key of each, and its size.</summary>
    internal List<StoreChunk> LiveFiles(Family family)
    {
        var chunks = new List<StoreChunk>();
        Enter();
        var files = Native.rocksdb_livefiles(Handle);
        try
        {
            for (var i = 0; i < Native.rocksdb_livefiles_count(files); i++)
            {
                if (Marshal.PtrToStringUTF8((nint)Native.rocksdb_livefiles_column_family_name(files, i)) == RocksSetup.NameOf(family))
                {
                    nuint bytes;
                    var key = Native.rocksdb_livefiles_largestkey(files, i, &bytes);
                    chunks.Add(new StoreChunk(new ReadOnlySpan<byte>(key, (int)bytes).ToArray(), (long)Native.rocksdb_livefiles_size(files, i)));
                }
            }

            return chunks;
        }
        finally
        {
            Native.rocksdb_livefiles_destroy(files);
            Leave();
        }
    }

    private T Using<T>(Func<T> read)
    {
        Enter();
        try
        {
            return read();
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Keeps the database open until <see cref="Leave"/>.</summary>
    /// <exception cref="ObjectDisposedException">The store is closed or closing.</exception>
    internal void Enter()
    {
        lock (_closing)
        {
            ObjectDisposedException.ThrowIf(_closed, this);
            _users++;
        }
    }

    /// <summary>Releases one use of the database. The last release closes it if the store has been disposed of.</summary>
    internal void Leave()
    {
        lock (_closing)
        {
            if (--_users > 0 || !_closed)
            {
                return;
            }
        }

        Close();
    }

    private void Close()
    {
        Array.ForEach(_handles, Native.rocksdb_column_family_handle_destroy);
        Native.rocksdb_close(Handle);
        _writer.Dispose();
        _memory.Dispose();
    }

    // RocksDB creates files with the umask of the process. Until this runs, only the mode of the directory protects them.
    private void RestrictFiles()
    {
        if (!Options.ReadOnly && Directory.Exists(_directory))
        {
            Array.ForEach(Directory.GetFiles(_directory), PrivateFiles.Restrict);
        }
    }
}
