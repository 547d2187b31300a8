namespace Granary.Durability.Tests;

/// <summary>Durability across a SIGKILL at any moment, including scenarios in which etcd once lost data.</summary>
public sealed class SigkillTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private static int Rounds => Tier.Count(quick: 2, full: 20, "GRANARY_CRASH_ROUNDS");

    [Fact]
    public Task Every_acknowledged_write_survives_once_at_its_revision_without_gaps() =>
        Crash(Rounds, compacting: false);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Pitfall_13766_index_revision_and_data_come_back_together() =>

        // etcd persisted the applied index separately from the data. Granary writes a record's index, revision and data in one store batch,
        // and flushes all families to the same point. Replay starts right after that point, so no record is applied twice or skipped, which
        // versions and revisions would reveal.
        Crash(Tier.Count(quick: 1, full: 3), compacting: false, Subject.IsGranary ? ["--initial-range-splits=key-2"] : []);

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public Task Pitfalls_17780_and_18667_a_crash_during_compaction_keeps_the_revision_and_the_compacted_revision() =>

        // etcd 17780: the current revision was derived from the remains of an unfinished compaction. Granary stores it separately. etcd
        // 18667: a txn had different results on members that had and had not compacted yet. In Granary, only the logged compaction
        // determines what can be read, not the physical removal.
        Crash(Math.Max(Tier.Count(quick: 2, full: 5), Rounds / 4), compacting: true, SlowCompaction);

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task The_check_detects_lost_acknowledged_writes()
    {
        // Validates the checks themselves: restoring the data directory of an earlier round must fail them.
        var seed = Seeds.Next();
        await using var server = await Subject.Start(Cancellation);
        var run = new CrashRun(server, seed, compacting: false, Cancellation);
        var earlier = server.DataDirectory + ".earlier";
        await run.Round(whileDown: () => Copy(server.DataDirectory, earlier));
        var found = await Assert.ThrowsAnyAsync<Xunit.Sdk.XunitException>(() => run.Round(whileDown: () =>
        {
            Directory.Delete(server.DataDirectory, recursive: true);
            Copy(earlier, server.DataDirectory);
        }));
        Assert.Contains("below an acknowledged one", found.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_killed_server_reuses_its_socket_file()
    {
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var socket = Path.Combine(Directory.CreateTempSubdirectory("granary-socket-").FullName, "granary.sock");
        await using var server = await Server.Start(
            Product.Granary, Cancellation, "--listen-client-urls", $"{address},unix://{socket}", "--advertise-client-urls", address);
        await server.Kill(Cancellation);
        Assert.True(File.Exists(socket));
        await server.StartAgain(Cancellation);

        // A second server cannot take over a socket that is in use.
        var other = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var second = Server.NotStarted(
            Product.Granary, ["--listen-client-urls", $"{other},unix://{socket}", "--advertise-client-urls", other]);
        Assert.Contains("cannot listen", (await second.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);
        await server.Stop(Cancellation);
        Directory.Delete(Path.GetDirectoryName(socket)!, recursive: true);
    }

    // etcd 3.5 has the same settings under experimental names.
    private static string[] SlowCompaction => Subject.IsGranary
        ? ["--compaction-batch-limit=5", "--compaction-sleep-interval=1ms"]
        : ["--experimental-compaction-batch-limit=5", "--experimental-compaction-sleep-interval=1ms"];

    private static async Task Crash(int rounds, bool compacting, params string[] flags)
    {
        var seed = Seeds.Next();
        await using var server = await Subject.Start(Cancellation, flags);
        var run = new CrashRun(server, seed, compacting, Cancellation);
        for (var round = 0; round < rounds; round++)
        {
            await run.Round();
        }
    }

    private static void Copy(string from, string to)
    {
        Directory.CreateDirectory(to);
        foreach (var file in Directory.GetFiles(from))
        {
            File.Copy(file, Path.Combine(to, Path.GetFileName(file)));
        }

        foreach (var folder in Directory.GetDirectories(from))
        {
            Copy(folder, Path.Combine(to, Path.GetFileName(folder)));
        }
    }
}
