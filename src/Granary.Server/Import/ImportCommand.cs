using System.CommandLine;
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
            from, directory, to, once, delete, asSnapshot, authDisabled,
        };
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
            using var etcd = RemoteServer.Open(credentials.Read(parsed, parsed.GetValue(from)!));
            if (parsed.GetValue(directory) is { } target)
            {
                return await IntoDirectory(etcd, target, parsed.GetValue(asSnapshot), parsed.GetValue(authDisabled), cancellationToken);
            }

            using var running = RemoteServer.Open(targetCredentials.Read(parsed, parsed.GetValue(to)!));
            var import = new LiveImport(etcd, running, parsed.GetValue(delete), TimeProvider.System);
            return await import.Run(follow: !parsed.GetValue(once), cancellationToken);
        }, cancellationToken));
        return command;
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
