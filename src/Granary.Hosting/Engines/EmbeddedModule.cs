using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Transitions;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>A single server with its log in its data directory.</summary>
internal sealed class EmbeddedModule(ServerContext server, PeerNetwork network) : SingleServerModule(server, network)
{
    /// <summary>The open storage, for a change to the Raft engine.</summary>
    public EmbeddedStorage? Storage { get; private set; }

    public override async Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken)
    {
        var directory = DataDirectory.Open(Options);
        directory.RefuseSharedLog();
        if (await RefusalOfNewStore(directory, cancellationToken) is { } refusal)
        {
            throw new SettingsException(refusal);
        }

        var disk = Server.LockReplica(resources, directory, cancellationToken);
        var (replica, records) = await EmbeddedLog.Replay(Server, resources, disk, cancellationToken);
        if (Options.Backup.Url is { } backup)
        {
            await new OutdatedDisk(Server, replica, directory, backup).Check(resources, cancellationToken);
        }

        var logOptions = LogOptions with { Capacity = disk.Capacity, ClusterVersion = () => EmbeddedLog.VersionOf(Options, replica) };
        var commits = resources.Add(CommitLog.Open(records, replica, logOptions, Loggers.CreateLogger<CommitLog>()));
        var log = new StandaloneLog(commits);
        var leadership = resources.Add(new StandaloneLeadership(replica, log));
        var erasure = new StandaloneErasure(records, replica, Options.Times, Options.Time);
        Storage = new EmbeddedStorage(disk, log, erasure, leadership);
        return new ServerStorage(replica, log, erasure, leadership, disk.TemporarySpace, directory.Path) { StoreFailed = disk.Failed };
    }
}
