using System.CommandLine;

namespace Granary.Server.Commands;

/// <summary><c>granary snapshot restore</c>: makes a data directory out of a snapshot.</summary>
internal static class SnapshotRestoreCommand
{
    public static Command Create()
    {
        var file = new Argument<string>("FILE") { Description = "A file from `etcdctl snapshot save`, or member/snap/db of an etcd that was stopped with SIGTERM. After a crash, that file lacks the latest writes: start and stop etcd first." };
        var directory = RestoreArguments.DataDirectoryOption(isRequired: true);
        var skipHash = new Option<bool>("--skip-hash-check") { Description = "Accept a file without a hash, such as one copied from a data directory." };
        var command = new Command("restore", "Create a data directory from a snapshot, with its keys, history, leases, users and roles.") { file, directory, skipHash };
        var arguments = new RestoreArguments();
        arguments.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            var path = Path.GetFullPath(parsed.GetValue(file)!);
            var target = parsed.GetValue(directory)!;
            var (authDisabled, bump, serving, founder) = arguments.Read(parsed);
            var restore = new Restore(path, parsed.GetValue(skipHash), authDisabled, bump)
            {
                Founder = founder,
                Raise = Restore.RaiseFor(founder, bump),
            };
            using var made = NewDataDirectory.Begin(target);
            made.ReportRemains();
            var restored = await ConsoleProgress.Run(progress => Task.Run(() => restore.Into(made.Unfinished, progress, cancellationToken), cancellationToken));
            cancellationToken.ThrowIfCancellationRequested();
            made.Complete();
            Restore.Report(restored, target + serving);
            return 0;
        }, cancellationToken));
        return command;
    }
}
