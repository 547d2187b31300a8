using System.Text.Json;
using Granary.Backup.Format;
using Granary.Protos.Admin;
using Granary.Snapshots.Tests;
using Grpc.Core;

namespace Granary.Backup.Tests;

/// <summary>A test with a backup directory, and servers that write to it.</summary>
public abstract class BackupTest : SnapshotTest
{
    protected static readonly TimeSpan Deadline = TimeSpan.FromSeconds(90);

    protected string Folder => PathOf("backup");

    protected string Url => $"file://{Folder}";

    protected string[] BackupFlags => [$"--backup-url={Url}", "--backup-interval=200ms"];

    protected static async Task<BackupStatusResponse> StatusOf(Server server) =>
        await new BackupAdmin.BackupAdminClient(server.Channel)
            .BackupStatusAsync(new BackupStatusRequest(), cancellationToken: Cancellation);

    /// <summary>Waits until the backup can restore everything that the server has applied, and returns that revision.</summary>
    protected static async Task<long> BackedUp(Server server)
    {
        var status = new BackupStatusResponse();
        try
        {
            await Eventually.Holds(
                "the backup has caught up",
                async () => (status = await StatusOf(server)) is { LagSeconds: 0, Revision: > 0 },
                Deadline,
                Cancellation);
        }
        catch (TimeoutException exception)
        {
            Assert.Fail($"{exception.Message} {status}\n{server.Log}");
        }

        return status.Revision;
    }

    protected static Task Logs(Server server, string text) =>
        Eventually.Holds(
            $"the log has \"{text}\"", () => Task.FromResult(server.Log.Contains(text, StringComparison.Ordinal)), Deadline, Cancellation);

    protected static void MustFail(Tool run, params string[] texts)
    {
        Assert.True(run.ExitCode == 1, $"exit code {run.ExitCode}:\n{run.All}");
        Assert.All(texts, text => Assert.Contains(text, run.All, StringComparison.Ordinal));
    }

    protected static async Task<string[]> Contents(Server server) => [.. (await All(server)).Kvs.Select(static kv => $"{kv.Key.ToStringUtf8()}={kv.Value.ToStringUtf8()}")];

    /// <summary>Puts keys until the token is canceled, whether or not the server is running.</summary>
    protected static async Task KeepWriting(Func<Server> server, int valueBytes, CancellationToken cancellationToken)
    {
        for (var i = 0; !cancellationToken.IsCancellationRequested; i++)
        {
            try
            {
                var put = new PutRequest { Key = Bytes($"key/{i % 500}"), Value = Google.Protobuf.ByteString.CopyFrom(System.Security.Cryptography.RandomNumberGenerator.GetBytes(valueBytes)) };
                await new KV.KVClient(server().Channel)
                    .PutAsync(put, deadline: DateTime.UtcNow.AddSeconds(5), cancellationToken: Cancellation);
            }
            catch (Exception exception) when (exception is RpcException or ObjectDisposedException)
            {
                await Task.Delay(20, Cancellation);
            }
        }
    }

    /// <summary>Waits until a server has applied a number of further revisions.</summary>
    protected static async Task Advances(Server server, int revisions)
    {
        var goal = (await StatusOf(server)).Header.Revision + revisions;
        await Eventually.Holds("the writes continue", async () => (await StatusOf(server)).Header.Revision >= goal, Deadline, Cancellation);
    }

    /// <summary>Runs <c>granary backup</c> on this test's backup.</summary>
    protected virtual Task<Tool> Backup(string command, params string[] arguments) =>
        Tool.Granary(Cancellation, ["backup", command, Url, .. arguments]);

    protected Task<Server> StartServer(params string[] flags) =>
        Server.Start(Product.Granary, Cancellation, ["--engine=embedded", .. BackupFlags, .. flags]);

    /// <summary>Starts a server on a directory that was restored from the backup.</summary>
    protected async Task<Server> Restored(string[] arguments, params string[] flags)
    {
        var server = Server.NotStarted(Product.Granary, ["--engine=embedded", .. flags]);
        MustSucceed(await Backup("restore", ["--data-dir", server.DataDirectory, .. arguments]));
        await server.StartAgain(Cancellation);
        return server;
    }

    /// <summary>Verifies the backup, which must be intact, and returns its histories.</summary>
    protected async Task<JsonElement[]> Verified(params string[] arguments)
    {
        var run = await Backup("verify", ["--json", .. arguments]);
        MustSucceed(run);
        return [.. JsonElement.Parse(run.Output).GetProperty("histories").EnumerateArray()];
    }

    /// <summary>The bases and change files in the directory, in log order.</summary>
    protected List<BackupObject> Objects() => !Directory.Exists(Folder) ? [] :
    [
        .. Directory.GetFiles(Folder, "*", SearchOption.AllDirectories).Select(path => BackupObject.Parse(Path.GetRelativePath(Folder, path))).OfType<BackupObject>()
            .OrderBy(static one => one.Index),
    ];
}
