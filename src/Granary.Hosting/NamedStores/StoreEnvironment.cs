using Granary.Hosting.Engines;
using Granary.Hosting.Lifetime;
using Granary.Log.Segments;
using Granary.Platform;
using Granary.Replication.Commits;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Settings;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.NamedStores;

/// <summary>What the named stores of one process share.</summary>
internal sealed class StoreEnvironment(ServerContext server, PeerNetwork network, Task<StoreCatalog> catalog, IServiceProvider services)
    : IDisposable
{
    // What one more replica may need, with a margin.
    private const int ThreadsPerReplica = 32;
    private const int FilesPerReplica = 256;

    private readonly Lazy<BlockCache> _blocks = new(() => new BlockCache(server.Options.StoreMemoryBytes));
    private bool _isDisposed;

    public ServerContext Server => server;

    public ServerOptions Options => server.Options;

    public PeerNetwork Network => network;

    /// <summary>The process's services, which include those of the default store.</summary>
    public IServiceProvider Services => services;

    public BlockCache Blocks => _blocks.Value;

    public StoreDirectories Directories { get; } = new(server.Options, server.Diagnostics.Loggers.CreateLogger<StoreDirectories>());

    /// <summary>Limits the replicas that open concurrently.</summary>
    public SemaphoreSlim Openings { get; } = new(8);

    /// <summary>Limits the replicas that fetch their store concurrently.</summary>
    public SemaphoreSlim Transfers { get; } = new(TransferSpace.ConcurrentTransfers);

    public Task<StoreCatalog> WhenCatalog => catalog;

    public bool HasCatalog => catalog.IsCompleted;

    /// <exception cref="Mvcc.Errors.EtcdException">The default store has another engine.</exception>
    public StoreCatalog Catalog => HasCatalog
        ? catalog.Result
        : throw CatalogErrors.Refused("named stores need the Raft engine" + (Options.Engine == Engine.Embedded
            ? ": restart this server with --engine=raft, which keeps its data"
            : $", and this server has --engine={Options.Engine.ToString().ToLowerInvariant()}"));

    public SegmentLogOptions JournalIn(string path) => LogSizes.ForNamedStore(path, Options.MaxRequestBytes);

    public DiskHeadroom Headroom()
    {
        var (spare, growth) = server.Disk.Headroom();
        return new DiskHeadroom { SpareBytes = spare, ReserveGrowthBytes = growth };
    }

    /// <summary>Why this member cannot open another replica; null if it can.</summary>
    public string? Shortage()
    {
        if (server.Disk.Capacity() != DiskCapacity.Writes || !server.Disk.HasSpaceForAnotherStore())
        {
            return "has too little disk space";
        }

        if (SystemProcess.CountOpenFiles() > SystemLimits.OpenFiles - FilesPerReplica)
        {
            return $"is near its limit of {SystemLimits.OpenFiles} open files";
        }

        var maxThreads = SystemLimits.Threads;
        return SystemProcess.CountThreads() > maxThreads - ThreadsPerReplica ? $"is near its limit of {maxThreads} threads" : null;
    }

    /// <summary>All stores must be closed.</summary>
    public void Dispose()
    {
        if (!Interlocked.Exchange(ref _isDisposed, true) && _blocks.IsValueCreated)
        {
            _blocks.Value.Dispose();
        }
    }
}
