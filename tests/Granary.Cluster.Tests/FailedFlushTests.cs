using Granary.Protos.Admin;

namespace Granary.Cluster.Tests;

/// <summary>A failed flush of any durable file is an error, and nothing depends on that file. FailedLogTests covers the log.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Strace)]
public sealed class FailedFlushTests : GroupTest
{
    [Theory]
    [InlineData("", "--engine=embedded")]
    [InlineData("data/store", "--engine=embedded")]
    [InlineData("data/raft.new/identity.new", "--engine=raft")]
    [InlineData("data/raft.new/journal/00000000000000000001.segment", "--engine=raft")]
    [InlineData("data/raft.new", "--engine=raft")]
    [InlineData("data/raft/identity.new", "--engine=raft")]
    [InlineData("data/certificates/key.pem.new", "--engine=embedded")]
    [InlineData("data/certificates/cert.pem.new", "--engine=embedded")]
    public async Task The_first_start_fails_and_the_next_one_succeeds(string file, string engine)
    {
        await using var server = Server.NotStarted(Product.Granary, engine, "--auto-tls", "--listen-metrics-urls=https://127.0.0.1:0");
        server.Flags.Add($"--listen-peer-urls={server.PeerAddress}");
        await AssertOneStartFails(server, Path.Combine(server.Home, file));
    }

    [Fact]
    [Needs(Need.Postgres)]
    public async Task A_PostgreSQL_member_does_not_start_without_its_marker()
    {
        await using var database = await PostgresServer.Start(Cancellation);
        await using var server = Server.NotStarted(Product.Granary, "--engine=postgres", $"--postgres={database.ConnectionString()}");
        await AssertOneStartFails(server, Path.Combine(server.DataDirectory, "shared-log"));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_single_server_that_cannot_create_its_Raft_directory_exits_and_keeps_its_data()
    {
        var server = Own(new RaftGroup(Product.Granary)).Prepare(1)[0];
        server.Launcher = FailingFlush.Launcher(Path.Combine(server.DataDirectory, "raft.new", "identity.new"));
        await server.StartAgain(Cancellation);
        await Write(server, "a", "1");
        var run = await Tool.Etcdctl(server, Cancellation, "member", "add", "b", $"--peer-urls=http://127.0.0.1:{LoopbackPorts.Take()}");
        Assert.Contains("Input/output error", run.All, StringComparison.Ordinal);
        Assert.Equal(CannotWrite, await server.Ended("the failed flush", Cancellation));
        await server.StartAgain(Cancellation);
        Assert.Single(await MembersOf(server));
        Assert.Equal("1", await Read(server, "a"));
    }

    [Fact]
    public async Task A_member_does_not_acknowledge_a_snapshot_that_it_cannot_flush()
    {
        var group = Own(await RaftGroup.Start(Product.Granary, 1, Cancellation));
        await Write(group.Servers[0], "a", "1");
        var joiner = group.PrepareJoiner();
        joiner.Launcher = FailingFlush.Launcher(Path.Combine(joiner.DataDirectory, "raft", "snapshot.part"), "ENOSPC");
        var joining = group.Readmit(joiner, Cancellation);
        await Task.WhenAny(joining, Logs(joiner, "No space left on device"));
        Assert.Contains("A snapshot transfer failed", joiner.Log, StringComparison.Ordinal);
        Assert.False(File.Exists(Path.Combine(joiner.DataDirectory, "raft", "snapshot")));
        Signals.TrySend(joiner.ProcessId, Signals.Terminate);
        await Assert.ThrowsAsync<InvalidOperationException>(() => joining);

        joiner.Launcher = [];
        await joiner.StartAgain(Cancellation);
        Assert.Equal("1", await Read(joiner, "a"));
    }

    [Fact]
    public async Task A_backup_file_is_written_again_and_a_restore_leaves_no_output()
    {
        await using var server = Server.NotStarted(Product.Granary, "--backup-interval=500ms");
        var (backup, output) = ($"file://{server.Home}/backup", Path.Combine(server.Home, "output"));
        server.Flags.Add($"--backup-url={backup}");
        await server.StartAgain(Cancellation);
        await BackedUp(await Put(server, "a", "1"));
        long revision;
        await using (await FailingFlush.Begin(server, Cancellation, "fsync"))
        {
            revision = await Put(server, "a", "2");
            await Logs(server, ".unfinished failed: Input/output error");
            Assert.Equal(revision - 1, await BackupRevision());
        }

        await BackedUp(revision);
        var launcher = FailingFlush.Launcher(output + ".unfinished");
        foreach (var target in (string[])["--output", "--data-dir"])
        {
            string[] arguments = [.. launcher[1..], GranaryProgram.UnderTest, "backup", "restore", backup, target, output];
            var run = await Tool.End(Tool.Start(launcher[0], arguments), Cancellation);
            Assert.True(run.ExitCode == 1 && run.Error.Contains("Input/output error", StringComparison.Ordinal), run.All);
            Assert.False(Path.Exists(output));
        }

        Task BackedUp(long wanted) =>
            Eventually.Holds("the backup has it", async () => await BackupRevision() == wanted, Generous, Cancellation);

        async Task<long> BackupRevision() =>
            (await new BackupAdmin.BackupAdminClient(server.Channel).BackupStatusAsync(new(), cancellationToken: Cancellation)).Revision;
    }

    private static async Task AssertOneStartFails(Server server, string file)
    {
        server.Launcher = FailingFlush.Launcher(file);
        await AssertRefused(server, "Input/output error");
        server.Launcher = [];
        await server.StartAgain(Cancellation);
        Assert.Equal(2, await Put(server, "a", "1"));
    }
}
