using System.Net;
using System.Net.Sockets;
using Granary.Protos.Admin;
using Grpc.Core;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>Creating, changing and deleting stores on one member.</summary>
[Trait(Tier.Name, Tier.Native)]
public sealed class StoreLifecycleTests : StoreTest
{
    [Fact]
    public async Task A_refused_request_names_its_cause_and_changes_nothing()
    {
        var server = await Found(1, "--max-stores=2");
        await Create("a");
        using var otherProgram = new TcpListener(IPAddress.Loopback, Stores.PortOf("busy"));
        otherProgram.Start();
        foreach (var name in (string[])["", "Team", "a_b", "-a", "a.b", "../a", "a\n", "\u00e4", new('a', 64)])
        {
            await Refused(request => request.Name = name, StatusCode.InvalidArgument, "lowercase letters");
        }

        await Refused(static request => request.Name = "default", StatusCode.InvalidArgument, "reserved");
        await Refused(static request => request.Name = "a", StatusCode.AlreadyExists, "exists already");
        await Refused(request => request.Settings.Port = Stores.PortOf("a"), StatusCode.FailedPrecondition, "belongs to the store a");
        await Refused(request => request.Settings.Port = Stores.PortOf("busy"), StatusCode.FailedPrecondition, "cannot listen");
        await Refused(static request => request.Settings.Port = 70_000, StatusCode.InvalidArgument, "1-65535");
        await Refused(static request => request.Settings.Port = 0, StatusCode.InvalidArgument, "needs a port");
        await Refused(static request => request.Settings.Replicas = 2, StatusCode.InvalidArgument, "1, 3 or 5");
        await Refused(static request => request.Settings.Replicas = 3, StatusCode.FailedPrecondition, "needs 3 members");
        await Refused(static request => request.Settings.Retention = new() { Revisions = -1 }, StatusCode.InvalidArgument, "negative");
        await Refused(static request => request.Settings.Clients = new() { CommonNames = { "x" } }, StatusCode.InvalidArgument, "ca-file");
        await Refused(static request => request.UploadId = 5, StatusCode.NotFound, "no such upload");
        await AssertFails(Admin.StoreUploadAsync(new() { UploadId = 5, Offset = 1 }, Call), StatusCode.InvalidArgument, "in order");
        await Admin.StoreUploadAsync(new() { UploadId = 5, Data = Bytes("not a snapshot") }, Call);
        await Refused(static request => request.UploadId = 5, StatusCode.InvalidArgument, "the snapshot does not end with a hash");
        await Create("b");
        await Refused(static _ => { }, StatusCode.FailedPrecondition, "--max-stores=2");

        Assert.Equal(["a", "b"], (await Admin.StoreListAsync(new(), Call)).Stores.Select(static store => store.Name));
        Assert.Equal(2, Directory.GetFileSystemEntries(Path.Combine(server.DataDirectory, "stores")).Length);

        Task Refused(Action<StoreCreateRequest> change, StatusCode code, string words)
        {
            var request = new StoreCreateRequest { Name = "new", Settings = new() { Port = Stores.PortOf("new") } };
            change(request);
            return AssertFails(Admin.StoreCreateAsync(request, Call), code, words);
        }
    }

    [Fact]
    public async Task A_deleted_store_keeps_its_data_until_its_retention_ends()
    {
        var server = await Found(1);
        var store = await Create("a");
        await Write("a", server, "key", "kept");
        using var watch = await OpenWatch.Start(Stores.Connect("a", server), "key");
        var deleted = await Admin.StoreDeleteAsync(new() { Name = "a" }, Call);
        Assert.InRange((DateTimeOffset.FromUnixTimeSeconds(deleted.PurgeTime) - DateTimeOffset.UtcNow).TotalHours, 23.9, 24);
        Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(watch.Next)).StatusCode);

        // A later store of the same name and port shares nothing with it.
        await Create("a");
        Assert.Null(await Read("a", server, "key"));
        await AssertFails(Admin.StoreUndeleteAsync(new() { Name = "a" }, Call), StatusCode.AlreadyExists, "exists already");
        await Admin.StoreDeleteAsync(new() { Name = "a", Purge = true }, Call);

        await server.Kill(Cancellation);
        var unknown = Directory.CreateDirectory(DirectoryOf(new StoreStatus { Id = 1 }, server)).FullName;
        server.Flags.Add("--deleted-store-retention=1s");
        await server.StartAgain(Cancellation);
        await Admin.StoreUndeleteAsync(new() { Name = "a" }, Call);
        await Stores.AwaitReady("a", Cancellation);
        Assert.Equal("kept", await Read("a", server, "key"));

        await Admin.StoreDeleteAsync(new() { Name = "a", Id = store.Id }, Call);
        await Until("only the unknown one is left", () => Directory.GetDirectories(Path.GetDirectoryName(unknown)!).Length == 1);
        await Logs(server, $"{unknown} is kept");
        Assert.True(Directory.Exists(unknown));
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    public async Task An_abandoned_upload_expires_in_a_cluster_without_stores()
    {
        var server = await Found(1);
        await Admin.StoreUploadAsync(new() { UploadId = 5, Data = Bytes("part") }, Call);
        var upload = Assert.Single(Directory.GetFiles(Path.Combine(server.DataDirectory, "stores")));
        File.SetLastWriteTimeUtc(upload, DateTime.UtcNow.AddHours(-2));
        await Eventually.Holds("it is deleted", () => Task.FromResult(!File.Exists(upload)), Extended, Cancellation);
    }

    [Fact]
    public async Task New_settings_apply_without_closing_a_connection()
    {
        var server = await Found(1);
        await Create("a");
        using var watch = await OpenWatch.Start(Stores.Connect("a", server), "key");
        var settings = new StoreSettings { Port = Stores.PortOf("moved"), Retention = new() { Milliseconds = 100 } };
        await Admin.StoreSetAsync(new() { Name = "a", Settings = settings }, Call);

        Assert.Equal([2], await watch.RevisionsThrough(await Write("moved", server, "key", "value")));
        await Logs(server, "store a: Compacting to revision 2");
        await Assert.ThrowsAsync<RpcException>(() => Put(Stores.Connect("a", server), "key", "value"));
    }

    [Fact]
    [Needs(Need.Linux)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Creating_and_deleting_stores_leaks_no_threads_files_or_memory()
    {
        const int Concurrent = 4;
        var server = await Found(1);
        await Churn(Tier.Count(quick: 8, full: 100));
        var before = await Usage();
        await Churn(Tier.Count(quick: 32, full: 500));

        // Idle threads exit, and memory is returned, only some time after the last request.
        var after = before;
        var settled = Eventually.Holds("the usage is as before", async () => IsAsBefore(after = await Usage()), Extended, Cancellation);
        await settled.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        TestContext.Current.TestOutputHelper?.WriteLine($"threads, files, MiB and grains: {before}, then {after}");
        await settled;

        bool IsAsBefore((int Threads, int Files, long Mebibytes, double? Grains) now) => now.Grains == before.Grains
            && now.Threads <= before.Threads + 16 && now.Files <= before.Files + 16 && now.Mebibytes <= before.Mebibytes + 30;

        async Task Churn(int count)
        {
            await Task.WhenAll(Enumerable.Range(0, Concurrent).Select(number => UseStores($"s{number}", count / Concurrent)));
            await Until("no files are left", () => Directory.GetFileSystemEntries(Path.Combine(server.DataDirectory, "stores")) is []);
        }

        async Task UseStores(string name, int count)
        {
            for (var i = 0; i < count; i++)
            {
                await Create(name);
                using var channel = Channels.WithoutBackoff(Stores.AddressOf(name, server));
                using (await OpenWatch.Start(channel, "key"))
                {
                    Assert.Equal(2, await Put(channel, "key", "value"));
                    await new KV.KVClient(channel).RangeAsync(new() { Key = Bytes("a"), RangeEnd = Bytes("z") }, Call);
                    await new Lease.LeaseClient(channel).LeaseGrantAsync(new() { TTL = 1000 }, Call);
                    await PlainHttp.Get(Stores.AddressOf(name, server) + "/metrics", Cancellation);
                }

                await Admin.StoreDeleteAsync(new() { Name = name, Purge = true }, Call);
            }
        }
    }

    private async Task<(int Threads, int Files, long Mebibytes, double? Grains)> Usage()
    {
        // Frequent scrapes would keep the server from being idle.
        await Task.Delay(TimeSpan.FromSeconds(1), Cancellation);
        var server = Members[0];
        return (
            Directory.GetDirectories($"{server.ProcessDirectory}/task").Length,
            Directory.GetFileSystemEntries($"{server.ProcessDirectory}/fd").Length,
            ServerMemory.Anonymous(server) >> 20,
            Assert.NotNull(await RaftGroup.Metric(server, "orleans_catalog_activations", Cancellation)));
    }
}
