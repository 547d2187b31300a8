using System.CommandLine;

namespace Granary.Server.Commands;

/// <summary><c>granary snapshot</c>: commands for snapshot files. etcdctl saves one, from Granary as from etcd.</summary>
internal static class SnapshotCommand
{
    public static Command Create() => new(
        "snapshot", "Restore or inspect a snapshot of etcd or Granary. `etcdctl snapshot save FILE` takes one from a running server.")
    {
        SnapshotRestoreCommand.Create(),
        SnapshotStatusCommand.Create(),
    };
}
