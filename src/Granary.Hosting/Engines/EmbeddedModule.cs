using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Log.Segments;
using Granary.Replication.Commits;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Engines;

/// <summary>A single server with its log in its data directory.</summary>
internal sealed class EmbeddedModule(ServerContext server) : SingleServerModule(server, canGrow: server.IsProgram)
{
    public override async Task<ServerStorage> OpenStorage(ResourceStack resources, CancellationToken cancellationToken)
    {
        var directory = DataDirectory.Open(Options.EffectiveDataDirectory);
        directory.RefuseSharedLog();
        var disk = LockReplica(resources, directory, cancellationToken);
        var (replica, records) = await ReplayLog(Server, resources, directory, disk, cancellationToken);
        var log = CommitLog.Open(records, replica, LogOptions with { Capacity = disk.Capacity }, Loggers.CreateLogger<CommitLog>());
        return new ServerStorage(replica, resources.Add(log), disk.TemporarySpace, directory.Path);
    }

    /// <summary>Opens the replica of a locked directory, and applies the rest of its log.</summary>
    public static async Task<(Replica Replica, SegmentLog Records)> ReplayLog(
        ServerContext server, ResourceStack resources, DataDirectory directory, DiskReplica disk, CancellationToken cancellationToken)
    {
        if (directory.Raft.Exists)
        {
            throw new SettingsException($"{directory.Path} has just become the data directory of a Raft member: start again");
        }

        disk.OpenStore();
        var replay = new RecordReplay(disk.OpenReplica(server.Diagnostics.Meters, cancellationToken));
        var sizes = LogSizes.For(directory.Log, server.Options.MaxRequestBytes);
        var logger = server.Diagnostics.Loggers.CreateLogger<SegmentLog>();
        var records = resources.Add(SegmentLog.Open(sizes, replay.AppliedIndex, replay.Apply, logger));
        replay.Publish();
        await disk.Verified;
        return (replay.Replica, records);
    }
}
