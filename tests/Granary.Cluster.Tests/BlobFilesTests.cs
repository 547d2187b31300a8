using Google.Protobuf;

namespace Granary.Cluster.Tests;

/// <summary>Servers that receive many large values store them in blob files, unless a member runs a release without those.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.GitHistory)]
public sealed class BlobFilesTests : GroupTest
{
    private const int Keys = 80;
    private const int ValueBytes = 512 << 10;

    [Fact]
    [Needs(Need.Etcd)]
    public async Task A_single_server_keeps_its_values_across_a_kill_a_refusal_by_an_earlier_release_and_a_restore_by_it()
    {
        var release = await Releases.Program(Releases.BeforeVersion3, Cancellation);
        await using var server = await Server.Start(Product.Granary, Cancellation);
        await Fill(server, version: 1);
        await AwaitBlobFiles(server);
        await Fill(server, version: 2);
        await server.Kill(Cancellation);

        server.Program = release;
        await AssertRefused(server, "blobs");
        server.Program = null;
        await server.StartAgain(Cancellation);
        await AssertValues(server, version: 1, revision: 1 + Keys);
        await AssertValues(server, version: 2);

        var snapshot = Path.Combine(server.Home, "snapshot");
        await Etcdctl(server, "snapshot", "save", snapshot);
        await using var restored = Server.NotStarted(Product.Granary);
        restored.Program = release;
        var run = await Tool.End(
            Tool.Start(release, ["snapshot", "restore", snapshot, $"--data-dir={restored.DataDirectory}"]), Cancellation);
        Assert.True(run.ExitCode == 0, run.All);
        await restored.StartAgain(Cancellation);
        await AssertValues(restored, version: 2);
    }

    [Fact]
    public async Task A_cluster_uses_none_until_its_last_member_is_upgraded()
    {
        var release = await Releases.Program(Releases.BeforeVersion3, Cancellation);
        var group = Own(new RaftGroup(Product.Granary, "--election-timeout=3000") { Program = release });
        await group.Found(2, Cancellation);
        var (first, second) = (group.Servers[0], group.Servers[1]);
        await Upgrade(first);
        await Fill(first, version: 1);
        await Fill(first, version: 2);
        await second.Stop(Cancellation);
        await second.StartAgain(Cancellation);
        await Write(second, "restarted");
        Assert.False(await HasBlobFiles(first));

        await Upgrade(second);
        await AwaitBlobFiles(first);
        await AssertValues(first, version: 2);
        await AssertEqualReplicas(first, second);

        static async Task Upgrade(Server server)
        {
            await server.Stop(Cancellation);
            server.Program = null;
            await server.StartAgain(Cancellation);
            await Write(server, "upgraded");
        }
    }

    private static Task AwaitBlobFiles(Server server) =>
        Eventually.Holds("blob files exist", () => HasBlobFiles(server), Generous, Cancellation);

    private static async Task<bool> HasBlobFiles(Server server)
    {
        await new Maintenance.MaintenanceClient(server.Channel).DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
        return Directory.EnumerateFiles(Path.Combine(server.DataDirectory, "store"), "*.blob").Any();
    }

    private static ByteString Key(int key) => ByteString.CopyFromUtf8($"large/{key:D2}");

    private static ByteString Value(int key, int version)
    {
        var value = new byte[ValueBytes];
        new Random((version * Keys) + key).NextBytes(value);
        return ByteString.CopyFrom(value);
    }

    private static async Task Fill(Server server, int version)
    {
        for (var key = 0; key < Keys; key++)
        {
            var put = new PutRequest { Key = Key(key), Value = Value(key, version) };
            await new KV.KVClient(server.Channel).PutAsync(put, cancellationToken: Cancellation);
        }
    }

    private static async Task AssertValues(Server server, int version, long revision = 0)
    {
        foreach (var page in Enumerable.Range(0, Keys).Chunk(5))
        {
            var range = new RangeRequest { Key = Key(page[0]), RangeEnd = Key(Keys), Limit = 5, Revision = revision };
            var response = await new KV.KVClient(server.Channel).RangeAsync(range, cancellationToken: Cancellation);
            Assert.True(page.Select(key => Value(key, version)).SequenceEqual(response.Kvs.Select(static one => one.Value)));
        }
    }
}
