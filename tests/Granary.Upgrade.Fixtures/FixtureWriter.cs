using System.Security.Cryptography;
using Granary.Storage.Stores.Rocks;
using Grpc.Core;

namespace Granary.Upgrade.Fixtures;

/// <summary>
/// Makes the build that <see cref="GranaryProgram.UnderTest"/> names write each fixture that it supports, and records the content that it
/// serves.
/// </summary>
internal sealed class FixtureWriter(string commit, string seedSnapshot, CancellationToken cancellationToken)
{
    private const int KillAttempts = 30;

    // Whether the build has limits, Raft and backups, which were released together.
    private bool _hasLimits;

    // Whether it has lease checkpoints and blob files, which were released together.
    private bool _hasCheckpoints;

    // The format of the first fixture names the folder of all.
    private string? _release;

    private string[] WorkloadFlags =>
    [
        $"--initial-range-splits={FixtureFlags.RangeSplits}",
        $"--max-txn-ops={Workload.BulkKeys}",
        .. _hasCheckpoints ? ["--feature-gates=LeaseCheckpoint=true"] : Array.Empty<string>(),
    ];

    private string[] ClusterFlags => [.. WorkloadFlags, "--bcrypt-cost=4"];

    public static async Task WriteAll(string commit, CancellationToken cancellationToken)
    {
        // The first release has no auth API, so users and roles come from a restored etcd snapshot.
        await using var etcd = await Server.Start(Product.Etcd, cancellationToken, "--bcrypt-cost=4");
        await new Workload(etcd.Channel.CreateCallInvoker(), cancellationToken).Seed();
        var writer = new FixtureWriter(commit, Path.Combine(etcd.Home, "seed.db"), cancellationToken);
        await writer.WriteAll(etcd);
    }

    private async Task WriteAll(Server seed)
    {
        Require(await Tool.Etcdctl(seed, cancellationToken, "snapshot", "save", seedSnapshot));
        var help = Require(await Tool.Granary(cancellationToken, "serve", "--help"));
        _hasLimits = help.Contains("--auto-range-splits", StringComparison.Ordinal);
        _hasCheckpoints = help.Contains("LeaseCheckpoint keeps", StringComparison.Ordinal);
        await WriteStopped(Fixture.Stopped);
        await WriteKilled();
        if (help.Contains("--auth-token", StringComparison.Ordinal))
        {
            await WriteStopped(Fixture.Authenticated);
        }

        if (help.Contains("--postgres", StringComparison.Ordinal))
        {
            await WritePostgres();
        }

        if (_hasLimits)
        {
            await WriteRaft(Fixture.Raft);
            await WriteRaft(Fixture.Witness);
            await WriteBackup(Fixture.Backup);
            await WriteBackup(Fixture.EncryptedBackup);
        }

        if (_hasCheckpoints)
        {
            await WriteBlobs();
        }

        if (help.Contains("--max-stores", StringComparison.Ordinal))
        {
            await using var cluster = await FixtureCluster.Prepare(Fixture.Stores, cancellationToken, ClusterFlags);
            Save(Fixture.Stores, cluster.Home, await FixtureStoresWriter.Write(cluster, cancellationToken));
        }

        if (help.Contains("--store-repair-delay", StringComparison.Ordinal))
        {
            await using var cluster = await FixtureCluster.Prepare(Fixture.Tenant, cancellationToken, ClusterFlags);
            Save(Fixture.Tenant, cluster.Home, await new FixtureTenant(cluster, cancellationToken).Write());
        }

        // The shop needs indexes and moves, which were released with this flag.
        if (help.Contains("--restore-to", StringComparison.Ordinal))
        {
            await WriteShop(await Releases.Shop(commit, cancellationToken));
        }

        // The bank needs handlers, due times and compound indexes, which were released with this flag.
        if (help.Contains("--secret-file", StringComparison.Ordinal))
        {
            await WriteBank(await Releases.Bank(commit, cancellationToken));
        }
    }

    private async Task WriteShop(string program)
    {
        await WriteApplication(Fixture.WebApplication, program, FixtureWebShop.Write);
        await WriteApplication(Fixture.Handles, program, FixtureHandles.Write);
        await WriteApplication(Fixture.Indexes, program, FixtureIndexes.Write);
        await using var move = new FixtureMove(program, cancellationToken);
        await move.Write((name, content) => Save(name, move.Shop.Server.Home, content));
    }

    private async Task WriteBank(string program)
    {
        await WriteApplication(Fixture.Shapes, program, FixtureShapes.Write);
        await WriteApplication(Fixture.Handlers, program, FixtureHandlers.Write);
        await WriteApplication(Fixture.Scheduled, program, FixtureScheduled.Write);
        await WriteApplication(Fixture.Expiries, program, FixtureExpiries.Write);
        await WriteApplication(Fixture.CompoundIndexes, program, FixtureCompoundIndexes.Write);
        await using var cluster = await FixtureCluster.Prepare(Fixture.Secret, cancellationToken);
        Save(Fixture.Secret, cluster.Home, await new FixtureSecret(cluster, program, cancellationToken).Write());
    }

    private async Task WriteApplication(string name, string program, Func<ShopInstance, CancellationToken, Task<string[]>> write)
    {
        await using var server = Server.NotStarted(Product.Granary, FixtureFlags.Embedded);
        Save(name, server.Home, await write(FixtureWebShop.AsShop(server, program, cancellationToken), cancellationToken));
    }

    private async Task WriteStopped(string name)
    {
        await using var server = await StartRestored(FixtureFlags.Embedded);
        var channel = server.Channel.CreateCallInvoker();
        if (name == Fixture.Authenticated)
        {
            await Accounts.Add(channel, "bob", "queue-reader", readablePrefix: "q", cancellationToken);
            await new Auth.AuthClient(channel).AuthEnableAsync(new AuthEnableRequest(), cancellationToken: cancellationToken);
            channel = await Accounts.LogIn(channel, Accounts.Root, cancellationToken);
        }

        await RunWholeWorkload(channel, updatesMember: true);
        var content = await Record(server, channel);
        await server.Stop(cancellationToken);
        Save(name, server, content);
    }

    /// <summary>Current and past versions are in blob files.</summary>
    private async Task WriteBlobs()
    {
        await using var server = await StartRestored(FixtureFlags.Embedded);
        var channel = server.Channel.CreateCallInvoker();
        await new Workload(channel, cancellationToken).LargeValues();
        await Eventually.Holds(
            "it uses blob files",
            () => Task.FromResult(server.Log.Contains("stored in blob files", StringComparison.Ordinal)),
            TimeSpan.FromMinutes(1),
            cancellationToken);
        await RunWholeWorkload(channel, updatesMember: true);
        var content = await Record(server, channel);
        await server.Stop(cancellationToken);
        Save(Fixture.Blobs, server, content);
    }

    /// <summary>The store is flushed in the middle of a bulk deletion, and the log has a new term and more writes after that.</summary>
    private async Task WriteKilled()
    {
        // The flush races with the deletion that it is meant to interrupt.
        for (var attempt = 0; attempt < KillAttempts; attempt++)
        {
            await using var server = await StartRestored(FixtureFlags.Embedded);
            var workload = new Workload(server.Channel.CreateCallInvoker(), cancellationToken);
            await SetLimits(server.Channel.CreateCallInvoker(), "app/");
            await workload.ApproachFlush();
            await workload.History();
            var deletion = await workload.BulkDeletions();
            await Eventually.Holds("the store is flushed", () => Task.FromResult(HasFlushed(server, deletion)), TimeSpan.FromMinutes(1), cancellationToken);
            await server.Kill(cancellationToken);

            await server.StartAgain(cancellationToken);
            await SetLimits(server.Channel.CreateCallInvoker(), "q/");
            await new Workload(server.Channel.CreateCallInvoker(), cancellationToken).Tail(updatesMember: true);
            var content = await Record(server, server.Channel.CreateCallInvoker());
            await server.Kill(cancellationToken);
            if (StoredState.Of(server.DataDirectory) is { HasUnfinishedDeletion: true, Term: 1 } stored && stored.Revision == deletion)
            {
                Save(Fixture.Killed, server, content);
                return;
            }
        }

        throw new InvalidOperationException($"In {KillAttempts} attempts the store was never flushed during the bulk deletion.");
    }

    /// <summary>A cluster that starts from a restored directory stores that state as its first base snapshot, so the dump has one, and log records after it.</summary>
    private async Task WritePostgres()
    {
        await using var database = await PostgresServer.Start(cancellationToken);
        await using var server = await StartRestored(FixtureFlags.Postgres(database));
        await RunWholeWorkload(server.Channel.CreateCallInvoker(), updatesMember: false);
        var content = await Record(server, server.Channel.CreateCallInvoker());
        await server.Stop(cancellationToken);

        var program = Path.Combine(Needs.Use(Need.Postgres), "pg_dump");
        var dump = Require(await Tool.End(
            Tool.Start(program, ["--host=127.0.0.1", $"--port={database.Port}", "--username=granary", "--schema=granary", "--no-owner", "--inserts", "postgres"]),
            cancellationToken));

        // Without psql's meta-commands, any driver can load it.
        await File.WriteAllLinesAsync(Path.Combine(server.Home, Fixture.DumpFile), dump.Split('\n').Where(static line => !line.StartsWith('\\')), cancellationToken);
        Save(Fixture.Postgres, server, content);
    }

    /// <summary>All members are killed. The last writes are only in the journals of the first and the third.</summary>
    private async Task WriteRaft(string name)
    {
        await using var cluster = await FixtureCluster.Prepare(name, cancellationToken, ClusterFlags);
        var (first, second, third) = (cluster.Members[0], cluster.Members[1], cluster.Members[2]);
        await Task.WhenAll(cluster.Members.Select(member => member.StartAgain(cancellationToken)));
        var workload = new Workload(first.Channel.CreateCallInvoker(), cancellationToken);
        await workload.Seed();
        await AwaitCheckpoint(first);
        await workload.History();
        await SetLimits(first.Channel.CreateCallInvoker(), "app/");

        // A clean stop flushes the store. The second member restarts last, so it is a follower when it is killed.
        foreach (var member in (Server[])[third, first, second])
        {
            await member.Stop(cancellationToken);
            await member.StartAgain(cancellationToken);
        }

        var channel = first.Channel.CreateCallInvoker();
        workload = new Workload(channel, cancellationToken);
        await workload.BulkDeletions();
        await SetLimits(channel, "q/");
        await second.Kill(cancellationToken);
        await workload.Tail(updatesMember: false);
        var content = await Record(first, channel);
        await Task.WhenAll(first.Kill(cancellationToken), third.Kill(cancellationToken));
        Save(name, cluster.Home, content);
    }

    /// <summary>A base snapshot and change files. The content is that of the build's own restore.</summary>
    private async Task WriteBackup(string name)
    {
        await using var restored = Server.NotStarted(Product.Granary, FixtureFlags.Embedded);
        var directory = Directory.CreateDirectory(Path.Combine(restored.Home, "fixture")).FullName;
        var backup = new FixtureBackup(directory);
        List<string> flags = [.. FixtureFlags.Embedded, $"--backup-url={backup.Url}"];
        if (name == Fixture.EncryptedBackup)
        {
            await File.WriteAllTextAsync(backup.KeyFile, RandomNumberGenerator.GetHexString(64), cancellationToken);
            flags.Add($"--backup-key-file={backup.KeyFile}");
        }

        await using var server = await StartRestored([.. flags]);
        await Eventually.Holds(
            "the base snapshot is uploaded",
            () => Task.FromResult(Directory.GetFiles(directory, "*.db*", SearchOption.AllDirectories).Length > 0),
            TimeSpan.FromMinutes(1),
            cancellationToken);
        await RunWholeWorkload(server.Channel.CreateCallInvoker(), updatesMember: false);
        await server.Stop(cancellationToken);
        await backup.Restore(restored.DataDirectory, cancellationToken);
        await restored.StartAgain(cancellationToken);
        Save(name, directory, Content.WithoutIds(await Record(restored, restored.Channel.CreateCallInvoker())));
    }

    private Task SetLimits(CallInvoker channel, string prefix) =>
        _hasLimits ? new Workload(channel, cancellationToken).LimitsAndRanges(prefix) : Task.CompletedTask;

    private async Task<Server> StartRestored(string[] engine)
    {
        var server = Server.NotStarted(Product.Granary, [.. engine, .. WorkloadFlags]);
        Require(await Tool.Granary(cancellationToken, "snapshot", "restore", seedSnapshot, "--data-dir", server.DataDirectory));
        await server.StartAgain(cancellationToken);
        await AwaitCheckpoint(server);
        return server;
    }

    // The seed has a lease, and an idle server logs nothing else.
    private async Task AwaitCheckpoint(Server server)
    {
        if (_hasCheckpoints)
        {
            var before = await AppliedIndex();
            await Eventually.Holds(
                "a lease has a checkpoint", async () => await AppliedIndex() > before, TimeSpan.FromMinutes(1), cancellationToken);
        }

        async Task<ulong> AppliedIndex()
        {
            var maintenance = new Maintenance.MaintenanceClient(server.Channel);
            return (await maintenance.StatusAsync(new StatusRequest(), cancellationToken: cancellationToken)).RaftAppliedIndex;
        }
    }

    private async Task RunWholeWorkload(CallInvoker channel, bool updatesMember)
    {
        var workload = new Workload(channel, cancellationToken);
        await workload.History();
        await SetLimits(channel, "app/");
        await workload.BulkDeletions();
        await workload.Tail(updatesMember);
    }

    private async Task<List<string>> Record(Server server, CallInvoker channel)
    {
        var content = new Content(channel, cancellationToken);
        if (_hasLimits)
        {
            return await content.ReadAll();
        }

        var lines = await content.ReadData();
        try
        {
            return [.. lines, .. await content.ReadAuth()];
        }
        catch (RpcException exception) when (exception.StatusCode == StatusCode.Unimplemented)
        {
            // A build without the auth API still exports users and roles in its snapshots, which etcd can read.
            await using var etcd = Server.NotStarted(Product.Etcd);
            var snapshot = Path.Combine(etcd.Home, "export.db");
            Require(await Tool.Etcdctl(server, cancellationToken, "snapshot", "save", snapshot));
            Require(await Tool.Etcdutl(cancellationToken, "snapshot", "restore", snapshot, "--data-dir", etcd.DataDirectory));
            await etcd.StartAgain(cancellationToken);
            return [.. lines, .. await new Content(etcd.Channel.CreateCallInvoker(), cancellationToken).ReadAuth()];
        }
    }

    private void Save(string name, Server server, List<string> content)
    {
        _release ??= $"format-{StoredState.Of(server.DataDirectory).Format}-{commit}";
        Save(name, server.Home, content);
    }

    private void Save(string name, string directory, IEnumerable<string> content)
    {
        var fixture = new Fixture(_release!, name);
        fixture.Save(directory, content);
        Console.WriteLine($"wrote {fixture.Release}/{name}");
    }

    private static bool HasFlushed(Server server, long revision)
    {
        try
        {
            return StoredState.Of(server.DataDirectory).Revision >= revision;
        }
        catch (StoreDamagedException)
        {
            // The running server has just replaced a file.
            return false;
        }
    }

    internal static string Require(Tool run) => run.ExitCode == 0 ? run.Output : throw new InvalidOperationException(run.All);
}
