using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Log.Segments;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Settings;
using Granary.Storage.Replicas;

namespace Granary.Hosting.Engines;

/// <summary>Opens the log in a single server's data directory.</summary>
internal static class EmbeddedLog
{
    /// <summary>Opens the replica of a locked directory, and applies the rest of its log.</summary>
    public static async Task<(Replica Replica, SegmentLog Records)> Replay(
        ServerContext server, ResourceStack resources, DiskReplica disk, CancellationToken cancellationToken)
    {
        var directory = disk.Directory;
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
        disk.StartUpkeep(() => VersionOf(server.Options, replay.Replica) >= ClusterVersion.BlobFiles);
        return (replay.Replica, records);
    }

    /// <summary>The cluster version whose formats a single server may write.</summary>
    public static int VersionOf(ServerOptions options, Replica replica) =>
        options.HoldsUpgrade ? ClusterVersion.HeldAt(replica.State.Format) : ClusterVersion.Supported;
}
