using System.Diagnostics.Metrics;
using Granary.Log.Segments;
using Granary.Replication.Commits;
using Granary.Replication.Migrations;
using Granary.Settings;
using Granary.Snapshots.Ordering;
using Granary.Storage.Replicas;
using Granary.Storage.Scans;
using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using Granary.Storage.Stores.WriteBuffer;

namespace Granary.Hosting.Data;

/// <summary>A replica in a data directory, with the directory's lock. It is opened in steps, between which an engine does its own work.</summary>
internal sealed class DiskReplica(ServerOptions options, DataDirectory directory, DiskSpace space, ILoggerFactory loggers) : IDisposable
{
    // A store up to this size is verified before it is served, which takes about a second. In a larger store, a damaged block is found when it is read.
    private const long VerifiedAtStartBytes = 1L << 30;

    private readonly Ballast? _ballast = Ballast.IsKept(options) ? new Ballast(directory.Store, space) : null;
    private DirectoryLock? _lock;
    private RocksStoreOptions? _storeOptions;
    private RocksStore? _store;
    private MemoryUpkeep? _memory;
    private StoreUpkeep? _upkeep;

    public DataDirectory Directory => directory;

    /// <summary>The block cache of the named stores; null for the default store.</summary>
    public BlockCache? SharedBlocks { get; init; }

    /// <summary>The replica, once it is open.</summary>
    public Replica? Replica { get; private set; }

    /// <summary>Completes when the store has been verified. <see cref="OpenReplica"/> starts that in the background.</summary>
    public Task Verified { get; private set; } = Task.CompletedTask;

    /// <summary>Completes with the reason when the open store can no longer be written.</summary>
    public Task<string> Failed => _store!.Failed;

    /// <summary>The location for temporary files, which may not use disk space that writes need.</summary>
    public TemporarySpace TemporarySpace => new(directory.Path, space.HasSpaceForTemporary);

    /// <summary>Returns the writes that the disk has space for.</summary>
    public DiskCapacity Capacity() => space.Capacity();

    /// <summary>Locks the directory against a second process, and migrates the data of an earlier release.</summary>
    public void LockAndMigrate(CancellationToken cancellationToken)
    {
        _lock = DirectoryLock.Take(directory.Path);
        if (directory.NeedsMigration)
        {
            DataMigration.Run(directory.Migration with { MemoryBytes = options.StoreMemoryBytes }, loggers.CreateLogger<DataMigration>(), cancellationToken);
        }
    }

    public IStore OpenStore()
    {
        _ballast?.ReleaseIfNeeded();

        // A new store has nothing to verify before it is compacted.
        _storeOptions = new RocksStoreOptions
        {
            Directory = directory.Store,
            MemoryBytes = options.StoreMemoryBytes,
            MaxOpenFiles = ProcessLimits.FilesForStore,
            CompactsImmediately = !RocksStore.IsIn(directory.Store),
        };
        _storeOptions = SharedBlocks is null ? _storeOptions : _storeOptions.AmongMany(SharedBlocks);
        return _store = new RocksStore(_storeOptions);
    }

    public Replica OpenReplica(IMeterFactory meters, CancellationToken cancellationToken)
    {
        var lagging = new WriteBufferStore(_store!, _storeOptions!.TableBytes);
        try
        {
            space.Add(lagging, () => _store!.BorrowedBytes);
            Replica = new Replica(lagging, meters: meters, backupBytes: options.Backup.Url is null ? null : options.Backup.BufferBytes)
            {
                HasSpaceForHistory = () => Capacity() != DiskCapacity.Compactions,
            };
            SavedSizes.Take(Replica, directory.Store);
            Replica.Pin.HasSpace = space.HasSpaceForPinnedHistory;
            lagging.OnDrained = Replica.Refresh;
        }
        catch
        {
            space.Remove(lagging);
            lagging.Dispose();
            throw;
        }

        _memory = new MemoryUpkeep(Replica, lagging, _store!, options.CacheGrowthBytes, TimeProvider.System);
        Verified = Verify(_store!, cancellationToken);
        return Replica;
    }

    /// <summary>Starts the upkeep of the store, once the store is verified. A later call replaces the condition.</summary>
    /// <param name="mayUseBlobFiles">Returns false while this member must be able to return to an earlier release.</param>
    public void StartUpkeep(Func<bool> mayUseBlobFiles)
    {
        _upkeep?.Dispose();

        // A store that serves must have its ballast. The upkeep starts a second later, and restores it when space returns.
        _ballast?.Restore();
        _store!.HasSpaceFor = space.HasSpaceToRewrite;
        var logger = loggers.CreateLogger<StoreUpkeep>();
        _upkeep = new StoreUpkeep(_store, () => mayUseBlobFiles() && Capacity() == DiskCapacity.Writes, logger, _ballast);
    }

    public void Dispose()
    {
        // Closing the store while it is still being verified would crash the process in native code.
        Verified.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();
        _memory?.Dispose();
        _upkeep?.Dispose();
        if (Replica is not null)
        {
            space.Remove(Replica.Store);
            SavedSizes.Save(Replica, directory.Store);
            Replica.Dispose();
        }

        _store?.Dispose();
        _lock?.Dispose();
    }

    // RocksDB's compactions start afterwards, so that a damaged store is not rewritten and one file can be repaired with the others unchanged.
    private static async Task Verify(RocksStore store, CancellationToken cancellationToken)
    {
        if (store.SizeBytes <= VerifiedAtStartBytes)
        {
            await ScanThreads.Bulk.Run(store.Verify, cancellationToken).ConfigureAwait(false);
        }

        store.BeginCompactions();
    }
}
