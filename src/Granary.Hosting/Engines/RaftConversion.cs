using Granary.Hosting.Data;
using Granary.Hosting.Lifetime;
using Granary.Replication.Raft.Cluster;
using Granary.Settings;

namespace Granary.Hosting.Engines;

/// <summary>Turns a single server's data directory into that of the only voter of a cluster, whether the server runs or starts.</summary>
/// <remarks>
/// The embedded log is closed and the replica flushed before the Raft directory appears, and the log is deleted only when the member
/// starts, so a crash at any step loses nothing.
/// </remarks>
internal static class RaftConversion
{
    /// <summary>Converts a directory whose replica is open.</summary>
    /// <param name="closeLog">Ends all writes to the replica.</param>
    /// <param name="siloClusterId">The Orleans cluster ID of the server's silo; empty if that has not started.</param>
    public static async Task Convert(ServerOptions options, DiskReplica disk, Action closeLog, string siloClusterId)
    {
        var replica = disk.Replica!;

        // Most of the flush happens here, while writes continue.
        replica.Flush();
        closeLog();
        replica.Flush();

        // A server without an ID was killed during its first start, before it had written anything.
        if (replica.State.ClusterId != 0)
        {
            await Bootstrap.Grow(RaftEngineSettings.Of(options, disk.Directory.Raft, tls: null), replica.State, siloClusterId);
        }
    }

    /// <summary>Opens the directory of a stopped server for <see cref="Convert"/>, and closes it again.</summary>
    /// <exception cref="SettingsException">The settings do not suit a member that has data of its own.</exception>
    public static async Task ReplayAndConvert(ServerContext server, DataDirectory directory, CancellationToken cancellationToken)
    {
        var options = server.Options;
        if (options.Raft.IsReadReplica)
        {
            throw new SettingsException($"{directory.Path} holds the data of a single server: give a read replica an empty data directory");
        }

        // The other listed members join this one, and look for it at its listed URLs.
        var listError = options.Raft.NamesSeveralMembers && !directory.Raft.HasAddedMember
            ? RaftSettings.InitialClusterOf(options).ErrorOf(options.Name, RaftSettings.PeerUrlsOf(options))
            : null;
        if (listError is not null)
        {
            throw new SettingsException(listError);
        }

        RefuseIfHeld(options);
        await using var resources = new ResourceStack();
        var disk = server.LockReplica(resources, directory, cancellationToken);
        var (_, records) = await EmbeddedLog.Replay(server, resources, disk, cancellationToken);
        await Convert(options, disk, records.Dispose, siloClusterId: "");
    }

    /// <exception cref="SettingsException">The server must stay able to return to its earlier release.</exception>
    public static void RefuseIfHeld(ServerOptions options)
    {
        if (options.HoldsUpgrade)
        {
            throw new SettingsException("a single server's change to the Raft engine cannot be undone: start it without --hold-upgrade");
        }
    }
}
