using System.CommandLine;
using Granary.Hosting.Configuration;

namespace Granary.Server.Commands;

/// <summary><c>granary snapshot restore</c>: makes a data directory out of a snapshot.</summary>
internal static class SnapshotRestoreCommand
{
    public static Command Create()
    {
        var file = new Argument<string>("FILE") { Description = "A file from `etcdctl snapshot save`, or member/snap/db of an etcd that was stopped with SIGTERM. After a crash, that file lacks the latest writes: start and stop etcd first." };
        var directory = new Option<string>("--data-dir") { Description = "The data directory to create. It must be new or empty.", HelpName = "DIR", Required = true };
        var skipHash = new Option<bool>("--skip-hash-check") { Description = "Accept a file without a hash, such as one copied from a data directory." };
        var authDisabled = new Option<bool>("--auth-disabled")
        {
            Description = "Disable authentication in the restored data. Users and roles are kept, but every client has full access until it is enabled again.",
        };
        var bump = new Option<ulong>("--bump-revision")
        {
            Description = "Increase the revision by this amount. Choose more than the number of writes since the snapshot, so that clients never see a revision twice. Requires --mark-compacted.",
            HelpName = "N",
        };
        var mark = new Option<bool>("--mark-compacted") { Description = "Compact to the bumped revision: watches from older revisions are canceled, so their clients reload." };
        var member = new RestoredMember();
        var command = new Command("restore", "Create a data directory from a snapshot, with its keys, history, leases, users and roles.")
        {
            file, directory, skipHash, authDisabled, bump, mark,
        };
        member.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            var path = Path.GetFullPath(parsed.GetValue(file)!);
            var target = parsed.GetValue(directory)!;
            if (parsed.GetValue(bump) > 0 != parsed.GetValue(mark))
            {
                throw new SettingsException(
                    parsed.GetValue(mark) ? "--bump-revision is required with --mark-compacted" : "--mark-compacted is required with --bump-revision");
            }

            var (serving, founder) = member.Check(parsed);
            var restore = new Restore(path, parsed.GetValue(skipHash), parsed.GetValue(authDisabled), parsed.GetValue(bump)) { Founder = founder };
            using var made = NewDataDirectory.Begin(target);
            made.ReportRemains();
            var restored = await ConsoleProgress.Run(progress => Task.Run(() => restore.Into(made.Unfinished, progress, cancellationToken), cancellationToken));
            cancellationToken.ThrowIfCancellationRequested();
            made.Complete();
            Restore.Tell(restored, target + serving);
            return 0;
        }, cancellationToken));
        return command;
    }
}
