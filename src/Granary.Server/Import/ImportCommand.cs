using System.CommandLine;
using Granary.Mvcc.Keys;
using Granary.Server.Commands;

namespace Granary.Server.Import;

/// <summary><c>granary import</c>: copies the data of a running etcd.</summary>
internal static class ImportCommand
{
    public static Command Create()
    {
        var from = new Option<string>("--from") { Description = "The etcd to copy: HOST:PORT or a URL.", HelpName = "ENDPOINT", Required = true };
        var directory = new Option<string>("--data-dir")
        {
            Description = "Create an exact copy in this new or empty data directory, with revisions, history, leases, users and roles. If the source has authentication enabled, the user must be root.",
            HelpName = "DIR",
        };
        var to = new Option<string>("--to")
        {
            Description = "Copy keys, values and leases into this running server, then mirror changes until interrupted. Revisions and history are not preserved.",
            HelpName = "ENDPOINT",
        };
        var once = new Option<bool>("--once") { Description = "With --to: exit after the initial copy." };
        var delete = new Option<bool>("--delete") { Description = "With --to: also delete keys that exist only in the target." };
        var prefix = new Option<string>("--prefix")
        {
            Description = "With --to: copy only the keys that start with this, such as one tenant's /team-a/, and their leases. "
                + "--delete then also applies only to those.",
            HelpName = "PREFIX",
        };
        var restore = new RestoreArguments();
        var credentials = new CredentialArguments("the source");
        var targetCredentials = new CredentialArguments("the target", "to-");
        var asSnapshot = new Option<bool>("--as-snapshot")
        {
            Description = "With --data-dir: copy through a snapshot, which is the default when the source has users. "
                + "A snapshot download cannot resume after a lost connection, and starts again.",
        };
        var authDisabled = new Option<bool>("--auth-disabled")
        {
            Description = "With --data-dir: disable authentication in the copy. Users and roles are kept, but every client has full access until it is enabled again.",
        };
        var command = new Command(
            "import", "Copy a running etcd into a new data directory or a running server. After an interruption, run it again to resume.")
        {
            from, directory, to, prefix, once, delete, asSnapshot, authDisabled,
        };
        restore.AddBumpTo(
            command,
            "With --to: first raise the target's revision to the source's plus this amount, so that clients such as Kubernetes "
                + "never see a revision twice. Choose more than the source's writes until they move. Requires --mark-compacted.");
        credentials.AddTo(command);
        targetCredentials.AddTo(command);
        command.Validators.Add(result =>
        {
            if ((result.GetValue(directory) is null) == (result.GetValue(to) is null))
            {
                result.AddError("import needs one of --data-dir and --to");
            }
        });
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            var live = new LiveImportOptions(KeysOf(parsed.GetValue(prefix)), parsed.GetValue(delete), restore.ReadBump(parsed));
            if (parsed.GetValue(directory) is not null && (parsed.GetValue(prefix) is not null || live.BumpRevision > 0))
            {
                throw UsageErrors.Exception("--prefix and --bump-revision need --to, because --data-dir makes an exact copy");
            }

            using var etcd = RemoteServer.Open(credentials.Read(parsed, parsed.GetValue(from)!));
            if (parsed.GetValue(directory) is { } target)
            {
                return await IntoDirectory(etcd, target, parsed.GetValue(asSnapshot), parsed.GetValue(authDisabled), cancellationToken);
            }

            using var running = RemoteServer.Open(targetCredentials.Read(parsed, parsed.GetValue(to)!));
            var import = new LiveImport(etcd, running, live, TimeProvider.System);
            return await import.Run(follow: !parsed.GetValue(once), cancellationToken);
        }, cancellationToken));
        return command;
    }

    private static KeyRange KeysOf(string? prefix)
    {
        if (prefix is null)
        {
            return KeyRange.All;
        }

        // An unset shell variable must not copy, or delete, the keys of all tenants.
        if (prefix.Length == 0)
        {
            throw UsageErrors.Exception("--prefix is empty: leave it out to copy all keys");
        }

        if (prefix.StartsWith('/') && !prefix.EndsWith('/'))
        {
            Reports.Warn([$"the prefix {prefix} also matches keys such as {prefix}-2/key: pass {prefix}/ to leave those out"]);
        }

        return KeyRange.OfPrefix(KeyText.Unescape(prefix));
    }

    private static async Task<int> IntoDirectory(
        RemoteServer from, string directory, bool asSnapshot, bool authDisabled, CancellationToken cancellationToken)
    {
        using var made = NewDataDirectory.Begin(directory);
        made.ReportRemains();
        var import = new DirectoryImport(from, made, asSnapshot, authDisabled, TimeProvider.System);
        var restored = await ConsoleProgress.Run(progress => Task.Run(() => import.Run(progress, cancellationToken), cancellationToken));
        cancellationToken.ThrowIfCancellationRequested();
        made.Complete();
        Restore.Report(restored, directory);
        return 0;
    }
}
