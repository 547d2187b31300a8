using Granary.Hosting.Data;
using Granary.Hosting.Logging;
using Granary.Settings;
using Granary.Storage.Stores.Rocks;

namespace Granary.Hosting.Lifetime;

/// <summary>The parts of a server that exist before its store is opened.</summary>
/// <param name="ConfigureSilo">Adds an embedding application's configuration to the silo; null without such an application.</param>
/// <param name="CanRestart">Whether the server is replaced when it asks for a restart.</param>
internal sealed record ServerContext(ServerOptions Options, Diagnostics Diagnostics, Action<ISiloBuilder>? ConfigureSilo, bool CanRestart)
{
    /// <summary>How long a stopping server continues to serve the calls in flight.</summary>
    public static readonly TimeSpan ShutdownTimeout = TimeSpan.FromSeconds(10);

    public OuterHost? Outer { get; init; }

    /// <summary>Whether the process is an application's, which shares the server's silo or has its own.</summary>
    public bool HasApplication => ConfigureSilo is not null || Outer is not null;

    /// <summary>Whether the process exists only for this server, and notifies systemd of its state.</summary>
    public bool IsProgram => CanRestart && Outer is null;

    public ServerRestart Restart { get; } = new(Diagnostics.Logger);

    public DiskSpace Disk { get; } =
        new(Path.GetFullPath(Options.EffectiveDataDirectory), TimeProvider.System, Diagnostics.Loggers.CreateLogger<DiskSpace>());

    /// <summary>Throws a <see cref="SettingsException"/> if the embedding application cannot run with other options.</summary>
    public Action<ServerOptions>? ValidateApplication { get; set; }

    /// <inheritdoc cref="DiskReplica.SharedBlocks"/>
    public BlockCache? SharedBlocks { get; init; }

    /// <summary>Whether the silo may have other grains than Granary's. They do not follow the leader, and leave only a dead silo.</summary>
    public bool FailsOverGrains => ConfigureSilo is not null || Options.ListenOrleansUrl is not null || Options.EnableGrainDashboard;

    /// <summary>Locks a data directory until the resources are released, and migrates its data.</summary>
    public DiskReplica LockReplica(ResourceStack resources, DataDirectory directory, CancellationToken cancellationToken)
    {
        var disk = resources.Add(new DiskReplica(Options, directory, Disk, Diagnostics.Loggers) { SharedBlocks = SharedBlocks });
        disk.LockAndMigrate(cancellationToken);
        return disk;
    }
}
