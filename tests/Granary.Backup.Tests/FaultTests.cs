using System.Text.Json;

namespace Granary.Backup.Tests;

/// <summary>The backup stays restorable when servers die, the location fails, or several clusters share it.</summary>
public sealed class FaultTests : BackupTest
{
    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_server_that_is_killed_at_random_moments_leaves_a_restorable_backup_and_continues_it()
    {
        await using var server = await StartServer("--backup-base-interval=300ms");
        await BackedUp(server);
        using var writing = new CancellationTokenSource();
        var writers = Task.WhenAll(Enumerable.Range(0, 4).Select(_ => KeepWriting(() => server, 100, writing.Token)));
        var random = new Random(Seeds.Next());
        for (var kill = 0; kill < Tier.Count(2, 10); kill++)
        {
            await Advances(server, random.Next(1, 1000));
            await server.Kill(Cancellation);
            Assert.Single(WindowsOf(Assert.Single(await Verified())));
            await server.StartAgain(Cancellation);
        }

        await writing.CancelAsync();
        await writers;
        await MustRestoreWithoutGap(server);
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    public async Task The_next_leader_continues_without_a_gap(ClusterEngine engine)
    {
        await using var group = await MemberGroup.Start(Product.Granary, engine, 3, Cancellation);
        foreach (var member in group.Servers)
        {
            // With a long interval, each leader dies with many records that only its followers have.
            await member.Stop(Cancellation);
            Array.ForEach([.. BackupFlags, "--backup-interval=4s"], member.Flags.Add);
            await group.Mend(Cancellation);
        }

        await BackedUp(await group.AwaitLeader(Deadline, Cancellation));
        using var writing = new CancellationTokenSource();
        var writers = Task.WhenAll(group.Servers.Select(member => KeepWriting(() => member, 100, writing.Token)));
        var random = new Random(Seeds.Next());
        for (var kill = 0; kill < Tier.Count(2, 4); kill++)
        {
            var leader = await group.AwaitLeader(Deadline, Cancellation);
            await Advances(leader, random.Next(1, 600));
            await leader.Kill(Cancellation);
            var next = await group.AwaitLeader(Deadline, Cancellation);
            var revision = (await StatusOf(next)).Header.Revision;
            await Eventually.Holds(
                "the next leader has continued the backup",
                async () => (await StatusOf(next)).Revision >= revision,
                Deadline,
                Cancellation);
            await group.Mend(Cancellation);
        }

        await writing.CancelAsync();
        await writers;
        await MustRestoreWithoutGap(await group.AwaitLeader(Deadline, Cancellation));
        await Task.WhenAll(group.Servers.Select(BackedUp));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task An_unusable_location_blocks_no_write_and_an_overflow_is_recorded_as_a_gap()
    {
        await using var server = await StartServer("--backup-buffer-bytes=1MiB");
        await BackedUp(server);
        await Put(server, "a", "before");
        await BackedUp(server);
        Directory.Move(Folder, PathOf("away"));
        for (var i = 0; i < 10; i++)
        {
            await Put(server, "a", new string('v', 300_000));
        }

        await Eventually.Holds(
            "the status reports the failure",
            async () => await StatusOf(server) is { Errors.Count: > 0, LagSeconds: > 0.2, Revision: 2 },
            Deadline,
            Cancellation);
        var status = await Tool.Granary(Cancellation, "status", "--endpoints", server.Endpoint);
        MustSucceed(status);
        Assert.Contains("has disappeared", status.Output, StringComparison.Ordinal);
        MustFail(await Backup("recover", "--prefix", "a", "--to-time", "0s", "--endpoints", server.Endpoint), "the backup lacks the writes of the last");

        Directory.Move(PathOf("away"), Folder);
        Assert.Equal(12, await BackedUp(server));
        await Logs(server, "The backup has a gap: points after revision 2 ");
        Assert.Equal([(1, 2), (12, 12)], WindowsOf(Assert.Single(await Verified())));
        MustFail(await Backup("restore", "--data-dir", PathOf("new"), "--to-revision", "7"), "before it is revision 2 ", "the next is revision 12 ");
        using var http = new HttpClient();
        Assert.Contains(
            "\ngranary_backup_gaps_total 1",
            await http.GetStringAsync($"{server.Address}/metrics", Cancellation),
            StringComparison.Ordinal);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_restored_cluster_and_a_copied_data_directory_get_histories_of_their_own()
    {
        await using var original = await StartServer();
        await BackedUp(original);
        await Put(original, "shared", "1");
        await original.Stop(Cancellation);
        await using var copy = Server.NotStarted(Product.Granary, ["--engine=embedded", .. BackupFlags]);
        MustSucceed(await Tool.End(Tool.Start("cp", ["-a", original.DataDirectory, copy.DataDirectory]), Cancellation));
        await using var restored = await Restored([], BackupFlags);
        await Task.WhenAll(original.StartAgain(Cancellation), copy.StartAgain(Cancellation));

        // All three write different values at the same revisions.
        Server[] servers = [original, copy, restored];
        await Task.WhenAll(servers.Select(static async server =>
        {
            await Put(server, "own", server.Endpoint);
            await BackedUp(server);
        }));

        MustFail(await Backup("restore", "--data-dir", PathOf("new")), "several histories");
        foreach (var server in servers)
        {
            Assert.Contains("nothing to change", (await Backup("recover", "--prefix", "", "--to-revision", "3", "--endpoints", server.Endpoint)).All, StringComparison.Ordinal);
        }

        var contents = new List<string>();
        foreach (var history in await Verified())
        {
            await using var again = await Restored(["--history", history.GetProperty("id").GetString()!]);
            contents.Add(string.Join(' ', await Contents(again)));
        }

        Assert.Equal(servers.Select(static server => $"own={server.Endpoint} shared=1").Order(), contents.Order());
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Retention_drops_a_deleted_value_from_the_backup_of_an_idle_store_that_restarts()
    {
        const string Secret = "zq9.forget.me@private.example";
        await using var server = await StartServer("--backup-base-interval=1s", "--backup-retention=2s", "--auto-compaction-retention=3s");
        var kv = new KV.KVClient(server.Channel);
        await kv.PutAsync(new PutRequest { Key = Bytes("kept"), Value = Bytes("1") }, cancellationToken: Cancellation);
        await kv.PutAsync(new PutRequest { Key = Bytes("address"), Value = Bytes(Secret) }, cancellationToken: Cancellation);
        await Eventually.Holds(
            "a base has the value",
            () => Task.FromResult(Objects().Exists(static one => one is { IsBase: true, Revision: 3 })),
            Deadline,
            Cancellation);
        await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("address") }, cancellationToken: Cancellation);
        var deleted = DateTimeOffset.UtcNow;
        await server.Stop(Cancellation);
        Assert.NotEmpty(FileSearch.Containing(Folder, Bytes(Secret).ToByteArray()));

        await server.StartAgain(Cancellation);

        // Change files are compressed, so the search would miss the value in them.
        await Eventually.Holds(
            "no object has the value",
            () => Task.FromResult(Objects()[0].Time > deleted && FileSearch.Containing(Folder, Bytes(Secret).ToByteArray()) is []),
            Deadline,
            Cancellation);
        await using var restored = await Restored([]);
        Assert.Equal(["kept=1"], await Contents(restored));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Retention_deletes_old_objects_but_keeps_the_whole_period_restorable()
    {
        await using var server = await StartServer("--backup-base-interval=500ms", "--backup-retention=2s");
        await BackedUp(server);
        var first = Objects().Find(static one => one.IsBase)!;
        using var writing = new CancellationTokenSource();
        var writer = KeepWriting(() => server, 100, writing.Token);
        await Eventually.Holds(
            "old objects are deleted", () => Task.FromResult(Objects()[0].Time > first.Time.AddSeconds(2)), Deadline, Cancellation);
        await writing.CancelAsync();
        await writer;
        await server.Stop(Cancellation);
        var stopped = DateTimeOffset.UtcNow;

        var window = Assert.Single(Assert.Single(await Verified()).GetProperty("windows").EnumerateArray());
        Assert.InRange(window.GetProperty("from").GetProperty("time").GetDateTimeOffset(), first.Time.AddSeconds(1), stopped.AddSeconds(-2));
    }

    [Theory]
    [Trait(Tier.Name, Tier.Full)]
    [InlineData("--engine=memory", "needs an engine that stores data")]
    [InlineData("--backup-retention=0", "too short")]
    [InlineData("--backup-key-file=/nonexistent/key", "it does not exist")]
    [InlineData("--data-dir=FOLDER", "is in the data directory")]
    public async Task A_server_refuses_settings_that_would_not_protect_its_data(string flag, string reason)
    {
        await using var server = Server.NotStarted(Product.Granary, [.. BackupFlags, flag.Replace("FOLDER", Folder, StringComparison.Ordinal)]);
        Assert.Contains(reason, (await server.StartExpectingRefusal(Cancellation)).Said, StringComparison.Ordinal);
    }

    private static (long From, long To)[] WindowsOf(JsonElement history) =>
    [
        .. history.GetProperty("windows").EnumerateArray()
            .Select(static window => (window.GetProperty("from").GetProperty("revision").GetInt64(), window.GetProperty("to").GetProperty("revision").GetInt64())),
    ];

    private async Task MustRestoreWithoutGap(Server server)
    {
        await Put(server, "last", "");
        var revision = await BackedUp(server);
        Assert.Equal([(1, revision)], WindowsOf(Assert.Single(await Verified())));
        await using var restored = await Restored([]);
        await MustBeAlike(server, restored, compacted: 0, revision / 2);
    }
}
