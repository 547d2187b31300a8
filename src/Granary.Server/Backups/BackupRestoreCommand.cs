using System.CommandLine;
using Granary.Backup.Restoring;
using Granary.Files;
using Granary.Platform;
using Granary.Server.Commands;
using Granary.Settings;
using Granary.Snapshots;
using Granary.Snapshots.Ordering;

namespace Granary.Server.Backups;

/// <summary><c>granary backup restore</c>: makes a data directory or a snapshot file out of one point of a backup.</summary>
internal static class BackupRestoreCommand
{
    public static Command Create()
    {
        var directory = RestoreArguments.DataDirectoryOption(isRequired: false);
        var output = new Option<string>("--output") { Description = "Write an etcd snapshot to this new file instead of creating a data directory.", HelpName = "FILE" };
        var skipHash = new Option<bool>("--skip-hash-check") { Description = "Accepted as in `snapshot restore`, and ignored.", Hidden = true };
        var command = new Command("restore", "Create a data directory or a snapshot with the state at a revision or a time; by default the newest.") { directory, output, skipHash };
        var (backup, point, arguments) = (new BackupArguments(), new PointArguments(), new RestoreArguments());
        point.AddTo(command);
        backup.AddTo(command);
        arguments.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            var target = point.Read(parsed);
            var (authDisabled, bump, serving, founder) = arguments.Read(parsed);
            if (founder is not null && point.IsRelative(parsed))
            {
                throw new SettingsException("every member must restore the same point, so a relative --to-time cannot be used: pass --to-revision or an RFC 3339 time");
            }

            using var reader = backup.Open(parsed);
            await ((parsed.GetValue(directory), parsed.GetValue(output)) switch
            {
                ({ Length: > 0 } path, null) => ToDirectory(Prepare, path, serving, founder, cancellationToken),
                (null, { Length: > 0 } file) => ToFile(Prepare, Path.GetFullPath(file), cancellationToken),
                _ => throw UsageErrors.Exception("pass either --data-dir DIR or --output FILE"),
            });
            return 0;

            BackupRestore Prepare() => new(reader, backup.Select(parsed, reader, running: null, cancellationToken), target)
            {
                AuthDisabled = authDisabled,
                BumpRevision = bump,

                // A snapshot's revision is raised when it is restored.
                Raise = parsed.GetValue(output) is null
                    ? Restore.RaiseFor(founder, bump) with { Known = reader.HighestRevision(cancellationToken) }
                    : null,
            };
        }, cancellationToken));
        return command;
    }

    private static async Task ToDirectory(Func<BackupRestore> prepare, string path, string serving, ServerOptions? founder, CancellationToken cancellationToken)
    {
        using var made = NewDataDirectory.Begin(path);
        made.ReportRemains();
        var result = await RestoredCopy.Run(prepare(), Restore.StoreOptions(made.Unfinished), made.Download, cancellationToken);
        Restore.Found(founder, made.Unfinished);
        cancellationToken.ThrowIfCancellationRequested();
        made.Complete();
        Restore.Report(result.Counts, path + serving);
    }

    private static async Task ToFile(Func<BackupRestore> prepare, string path, CancellationToken cancellationToken)
    {
        if (Path.Exists(path))
        {
            throw new SettingsException($"{path} exists already: choose a new file, because a restore never overwrites data");
        }

        var restore = prepare();
        using var copy = new RestoredCopy(Path.GetDirectoryName(path)!);
        await copy.Fill(restore, cancellationToken);
        var revision = await ConsoleProgress.Run(progress => Export(copy, path, progress, cancellationToken));
        Console.Error.WriteLine($"granary: wrote revision {revision} to {path}, which `granary snapshot restore` and `etcdutl snapshot restore` accept");
    }

    /// <summary>Writes a restored point to a new snapshot file, and returns its revision.</summary>
    public static async Task<long> Export(RestoredCopy copy, string path, IWorkProgress progress, CancellationToken cancellationToken)
    {
        using var view = copy.Replica.View();
        using var export = await SnapshotExport.Gather(view, new SnapshotMember(1, "default", [], []), new TemporarySpace(copy.Directory), cancellationToken);
        var written = progress.Begin("writing the snapshot", export.Layout.SizeBytes);
        var options = new FileStreamOptions { Mode = FileMode.Create, Access = FileAccess.Write, Share = FileShare.None };
        await using var file = PrivateFiles.Open(path + ".unfinished", options);
        try
        {
            export.WriteTo(chunk =>
            {
                cancellationToken.ThrowIfCancellationRequested();
                file.Write(chunk.Span);
                written(chunk.Length);
            });
            DurableFiles.Replace(path, file, overwrite: false);
            return export.Revision;
        }
        finally
        {
            File.Delete(file.Name);
        }
    }
}
