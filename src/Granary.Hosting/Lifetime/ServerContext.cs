using Granary.Hosting.Data;
using Granary.Hosting.Logging;
using Granary.Settings;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.Lifetime;

/// <summary>The parts of a server that exist before its store is opened.</summary>
/// <param name="CanRestart">Whether the server is replaced when it asks for a restart.</param>
internal sealed record ServerContext(ServerOptions Options, Diagnostics Diagnostics, bool CanRestart)
{
    /// <summary>How long a stopping server continues to serve the calls in flight.</summary>
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(10);

    public OuterHost? Outer { get; init; }

    public ServerRestart Restart { get; } = new(Diagnostics.Logger);

    public DiskSpace Disk { get; } =
        new(Path.GetFullPath(Options.EffectiveDataDirectory), TimeProvider.System, Diagnostics.Loggers.CreateLogger<DiskSpace>());

    /// <inheritdoc cref="DiskReplica.SharedBlocks"/>
    public BlockCache? SharedBlocks { get; init; }

    /// <summary>Whether the silo has Orleans clients or the dashboard.</summary>
    /// <remarks>Their grains do not follow the leader, and leave only a dead silo.</remarks>
    public bool FailsOverGrains => Options.ListenOrleansUrl is not null || Options.EnableGrainDashboard;

    /// <summary>Locks a data directory until the resources are released, and migrates its data.</summary>
    public DiskReplica LockReplica(ResourceStack resources, DataDirectory directory, CancellationToken cancellationToken)
    {
        var disk = resources.Add(new DiskReplica(Options, directory, Disk, Diagnostics.Loggers) { SharedBlocks = SharedBlocks });
        disk.LockAndMigrate(cancellationToken);
        return disk;
    }
}
