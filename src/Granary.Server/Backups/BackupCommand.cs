using System.CommandLine;

namespace Granary.Server.Backups;

/// <summary><c>granary backup</c>: the commands that read what a server with <c>--backup-url</c> has uploaded.</summary>
internal static class BackupCommand
{
    public static Command Create() => new("backup", "Restore, recover from, list or verify the continuous backup that a server writes to --backup-url.")
    {
        BackupRestoreCommand.Create(),
        BackupRecoverCommand.Create(),
        BackupChangesCommand.Create(),
        BackupListCommand.List(),
        BackupListCommand.Verify(),
    };
}
