using Google.Protobuf;
using Granary.Log.Segments;
using Grpc.Core;

namespace Granary.Durability.Tests;

/// <summary>A server with a full disk rejects writes that need space, loses nothing, and recovers by itself when space is freed.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Mounts)]
public sealed class FullDiskTests
{
    private const int Mebibytes = 420;
    private const int Rounds = 20;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_disk_that_others_fill_and_free_again_and_again_loses_nothing_and_takes_no_restart()
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        await using var server = Server.NotStarted(Product.Granary);
        using var disk = SmallDisk.Over(server.Home, Mebibytes);
        await server.StartAgain(Cancellation);
        var process = server.ProcessId;
        var run = new FullDiskRun(server, random.Next(), Cancellation);
        await run.Begin();
        for (var round = 0; round < Rounds; round++)
        {
            var before = run.Puts;
            await Eventually.Holds("puts go on", () => Task.FromResult(run.Puts >= before + 20), Deadline, Cancellation);

            // Fills the disk completely, or leaves enough space for deletions and compactions.
            var leaving = round % 2 == 0 ? 0 : (80 + random.Next(20)) << 20;
            await HoldsWhileFull("a put is refused", () => IsRefused(server));
            await HoldsWhileFull(
                "/health says so",
                async () => await PlainHttp.Get(
                    server.Address + "/health", Cancellation) is """{"health":"false","reason":"ALARM NOSPACE"}""" + "\n");
            await HoldsWhileFull(
                "etcdctl says so",
                async () =>
                    (await Tool.Etcdctl(server, Cancellation, "endpoint", "health")).All.Contains("NOSPACE", StringComparison.Ordinal));

            // Refills the disk each time, because the server releases some of its own space.
            Task HoldsWhileFull(string what, Func<Task<bool>> condition) => Eventually.Holds(
                what,
                async () =>
                {
                    // A put is accepted while the store fits above the log's reserve, and slow writers keep the store small.
                    var status = await new Maintenance.MaintenanceClient(server.Channel)
                        .StatusAsync(new(), cancellationToken: Cancellation);
                    disk.Fill(Math.Min(leaving, SegmentLogOptions.ReservedDiskBytes + (status.DbSize * 3 / 4)));
                    return await condition();
                },
                Deadline,
                Cancellation);

            await new KV.KVClient(server.Channel).RangeAsync(new RangeRequest { Key = Bytes("leased") }, cancellationToken: Cancellation);
            disk.Free();
        }

        var last = run.Puts;
        await Eventually.Holds("puts go on", () => Task.FromResult(run.Puts >= last + 20), Deadline, Cancellation);
        await Eventually.Holds("a snapshot is taken", () => Task.FromResult(run.Snapshots > 0), Deadline, Cancellation);
        await run.End();
        Assert.Equal(process, server.ProcessId);
        Assert.True(server.IsRunning);
        await run.Check();
        Assert.Equal("""{"health":"true","reason":""}""", (await PlainHttp.Get(server.Address + "/health", Cancellation)).Trim());

        Assert.Equal(0, await server.Stop(Cancellation));
        await server.StartAgain(Cancellation);
        await run.Check();
    }

    [Fact]
    public async Task A_disk_that_the_data_fills_is_emptied_by_deleting_compacting_and_defragmenting()
    {
        await using var server = Server.NotStarted(Product.Granary);
        using var disk = SmallDisk.Over(server.Home, Mebibytes);
        await server.StartAgain(Cancellation);
        var kv = new KV.KVClient(server.Channel);
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        var value = new byte[1_000_000];
        for (var round = 0; round < 4; round++)
        {
            var puts = 0;
            var refused = await Assert.ThrowsAsync<RpcException>(async () =>
            {
                for (; puts < Mebibytes; puts++)
                {
                    Random.Shared.NextBytes(value);
                    await kv.PutAsync(
                        new PutRequest { Key = Bytes($"{round}/{puts}"), Value = ByteString.CopyFrom(value) },
                        cancellationToken: Cancellation);
                }
            });
            Assert.Equal("etcdserver: mvcc: database space exceeded", refused.Status.Detail);
            Assert.True(puts > 40, $"only {puts} MB went in in round {round}");

            var deleted = await kv.DeleteRangeAsync(
                new DeleteRangeRequest { Key = Bytes($"{round}/"), RangeEnd = Bytes($"{round}0") }, cancellationToken: Cancellation);
            Assert.Equal(puts, deleted.Deleted);
            await kv.CompactAsync(
                new CompactionRequest { Revision = deleted.Header.Revision, Physical = true }, cancellationToken: Cancellation);
            await maintenance.DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
            await Eventually.Holds("a put is taken", async () => !await IsRefused(server), Deadline, Cancellation);
        }
    }

    [Fact]
    public async Task A_snapshot_takes_no_disk_space_that_writes_need()
    {
        await using var server = Server.NotStarted(Product.Granary);
        using var disk = SmallDisk.Over(server.Home, Mebibytes);
        await server.StartAgain(Cancellation);
        var kv = new KV.KVClient(server.Channel);
        var value = new byte[1_000_000];
        for (var i = 0; i < 60; i++)
        {
            Random.Shared.NextBytes(value);
            await kv.PutAsync(new PutRequest { Key = Bytes($"{i}"), Value = ByteString.CopyFrom(value) }, cancellationToken: Cancellation);
        }

        await new Maintenance.MaintenanceClient(server.Channel).DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
        disk.Fill(leaving: (72 + 60 + 40) << 20);
        using var call = new Maintenance.MaintenanceClient(server.Channel).Snapshot(new SnapshotRequest(), cancellationToken: Cancellation);
        var refused = await Assert.ThrowsAsync<RpcException>(async () =>
        {
            await foreach (var _ in call.ResponseStream.ReadAllAsync(Cancellation))
            {
            }
        });
        Assert.Equal(StatusCode.ResourceExhausted, refused.StatusCode);
        Assert.Contains("disk space", refused.Status.Detail, StringComparison.Ordinal);
        Assert.False(await IsRefused(server));
        Assert.DoesNotContain(Directory.GetFiles(server.DataDirectory), file => file.Contains("spool", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_slow_watcher_loses_its_compacted_history_before_writes_are_rejected()
    {
        await using var server = Server.NotStarted(Product.Granary);
        using var disk = SmallDisk.Over(server.Home, 2 * Mebibytes);
        await server.StartAgain(Cancellation);
        var kv = new KV.KVClient(server.Channel);
        var maintenance = new Maintenance.MaintenanceClient(server.Channel);
        var value = new byte[10_000];
        for (var part = 0; part < 80; part++)
        {
            var txn = new TxnRequest();
            for (var i = 0; i < 100; i++)
            {
                Random.Shared.NextBytes(value);
                txn.Success.Add(new RequestOp { RequestPut = new() { Key = Bytes($"k/{part}/{i}"), Value = ByteString.CopyFrom(value) } });
            }

            await kv.TxnAsync(txn, cancellationToken: Cancellation);
        }

        // The deletion is too large for live delivery, so the watcher pins its history.
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        var create = new WatchCreateRequest { Key = Bytes("k/"), RangeEnd = Bytes("k0"), PrevKv = true, Fragment = true };
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        await kv.DeleteRangeAsync(new DeleteRangeRequest { Key = create.Key, RangeEnd = create.RangeEnd }, cancellationToken: Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        var revision = (await kv.PutAsync(new PutRequest { Key = Bytes("later") }, cancellationToken: Cancellation)).Header.Revision;
        await maintenance.DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
        var storeBytes = (await maintenance.StatusAsync(new(), cancellationToken: Cancellation)).DbSize;

        var request = new CompactionRequest { Revision = revision, Physical = true };
        var compaction = kv.CompactAsync(request, cancellationToken: Cancellation).ResponseAsync;
        while (watch.ResponseStream.Current.Fragment)
        {
            if (!compaction.IsCompleted)
            {
                // The server releases some of its own space, so the disk is refilled each time.
                disk.Fill(leaving: SegmentLogOptions.ReservedDiskBytes + (storeBytes * 3 / 2));
                Assert.False(await IsRefused(server));
                await Task.Delay(TimeSpan.FromSeconds(0.5), Cancellation);
            }

            Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        }

        Assert.Equal(revision, watch.ResponseStream.Current.CompactRevision);
        await compaction;
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_restore_and_an_import_report_a_full_disk_in_one_line_and_leave_no_files()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        var value = new byte[1_000_000];
        for (var i = 0; i < 60; i++)
        {
            Random.Shared.NextBytes(value);
            await new KV.KVClient(server.Channel).PutAsync(
                new PutRequest { Key = Bytes($"{i}"), Value = ByteString.CopyFrom(value) }, cancellationToken: Cancellation);
        }

        var snapshot = Path.Combine(server.Home, "snapshot.db");
        Assert.Equal(0, (await Tool.Etcdctl(server, Cancellation, "snapshot", "save", snapshot)).ExitCode);
        var home = Directory.CreateDirectory(Path.Combine(server.Home, "small")).FullName;
        using var disk = SmallDisk.Over(home, 40);
        foreach (var arguments in new[] { new[] { "snapshot", "restore", snapshot }, ["import", "--from", server.Address] })
        {
            var ended = await Tool.Granary(Cancellation, [.. arguments, "--data-dir", Path.Combine(home, "data")]);
            Assert.Equal(1, ended.ExitCode);
            var line = ended.Error.TrimEnd().Split('\n')[^1];
            Assert.StartsWith("granary: ", line, StringComparison.Ordinal);
            Assert.Contains("No space left on device", line, StringComparison.Ordinal);
            Assert.DoesNotContain("   at ", ended.Error, StringComparison.Ordinal);
            Assert.Empty(Directory.GetFileSystemEntries(home));
        }
    }

    private static async Task<bool> IsRefused(Server server)
    {
        try
        {
            await new KV.KVClient(server.Channel).PutAsync(
                new PutRequest { Key = Bytes("probe"), Value = Bytes("x") },
                deadline: DateTime.UtcNow.AddSeconds(20),
                cancellationToken: Cancellation);
            return false;
        }
        catch (RpcException exception) when (exception.StatusCode is StatusCode.ResourceExhausted or StatusCode.DeadlineExceeded)
        {
            return true;
        }
    }
}
