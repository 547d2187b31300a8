using System.Security.Cryptography;
using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>Searches all files of every member, and the tables of PostgreSQL, for deleted keys and values.</summary>
public sealed class ErasureTests : GroupTest
{
    private static readonly string[] Automatic = ["--auto-compaction-retention=1s", "--auto-defrag-interval=3s"];

    // Random, so that compression leaves them as they are: a deleted key, its value, an overwritten value, and a large one.
    private readonly byte[][] _secrets = [.. Enumerable.Range(0, 4).Select(static _ => RandomNumberGenerator.GetBytes(32))];

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_defragmentation_erases_them_from_a_single_server()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, "--engine=embedded");
        await WriteSecrets(server);

        // They reach the store's files, and a log segment that is recycled.
        await Defragment(server);
        await WriteMebibytes(server, "filler", 80);
        await WriteSecrets(server);
        await DeleteSecrets(server);
        Assert.NotEmpty(FilesWithSecrets(server));

        await Compact(server);
        await Defragment(server);

        Assert.Empty(FilesWithSecrets(server));
        await server.Kill(Cancellation);
        await server.StartAgain(Cancellation);
        Assert.Equal("kept", await Read(server, "overwritten"));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Mounts)]
    public async Task A_disk_without_space_for_another_segment_is_erased_and_still_takes_deletions()
    {
        await using var server = Server.NotStarted(Product.Granary, "--engine=embedded");
        using var disk = SmallDisk.Over(server.Home, 300);
        await server.StartAgain(Cancellation);

        // The log leaves its small first segment, and has no spare.
        await WriteMebibytes(server, "filler", 6);
        await WriteSecrets(server);
        await DeleteSecrets(server);
        await Compact(server);
        disk.Fill(leaving: 100 << 20);
        Assert.NotEmpty(FilesWithSecrets(server));

        await Defragment(server);

        Assert.Empty(FilesWithSecrets(server));
        await new KV.KVClient(server.Channel)
            .DeleteRangeAsync(new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("filler0") }, cancellationToken: Cancellation);
        Assert.Null(await Read(server, "filler0"));
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_defragmentation_erases_them_from_each_member_also_while_another_is_down(ClusterEngine engine)
    {
        var group = await StartThree(engine, engine == ClusterEngine.Postgres ? ["--postgres-snapshot-bytes=1MiB"] : []);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        var up = AnyBut(group, leader);
        var down = AnyBut(group, leader, up);
        await WriteSecrets(leader);
        await WriteMebibytes(leader, "filler", 2);
        await Read(down, "overwritten");
        await down.Stop(Cancellation);
        Assert.NotEmpty(FilesWithSecrets(down));
        await AwaitSecretsInTables(group);
        await DeleteSecrets(leader);

        await Compact(leader);
        await Task.WhenAll(Defragment(leader), Defragment(up));

        Assert.Empty(FilesWithSecrets(leader, up));
        Assert.Empty(await TablesWithSecrets(group));
        await down.StartAgain(Cancellation);
        await Defragment(down);
        Assert.Empty(FilesWithSecrets(down));
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        await group.Mend(Cancellation);
        await AssertEqualReplicas([.. group.Servers, await group.Grow(Cancellation)]);
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_member_without_a_quorum_reports_that_its_log_remains()
    {
        var group = Own(await RaftGroup.Start(Product.Granary, 2, Cancellation));
        await WriteSecrets(group.Servers[0]);
        await DeleteSecrets(group.Servers[0]);
        await Compact(group.Servers[0]);
        var leader = await group.AwaitLeader(Generous, Cancellation);
        await Read(leader, "overwritten");
        await AnyBut(group, leader).Kill(Cancellation);
        await Assert.ThrowsAsync<RpcException>(() => Put(leader, "uncommitted", "", deadline: TimeSpan.FromSeconds(1)));

        var failure = await Assert.ThrowsAsync<RpcException>(async () =>
            await new Maintenance.MaintenanceClient(leader.Channel).DefragmentAsync(new(), cancellationToken: Cancellation));

        Assert.Contains("Try again when a majority", failure.Status.Detail, StringComparison.Ordinal);
        await group.Mend(Cancellation);
        await Defragment(leader);
        Assert.Empty(FilesWithSecrets(leader));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task An_idle_cluster_and_its_witness_erase_them_by_themselves()
    {
        var group = Own(new RaftGroup(Product.Granary, ["--election-timeout=3000", .. Automatic]));
        group.Prepare(3)[2].Flags.Add("--witness");
        await group.StartAll(Cancellation);
        await WriteSecrets(group.Servers[0]);
        await DeleteSecrets(group.Servers[0]);

        await AwaitErasure([.. group.Servers]);

        await AssertEqualReplicas(group.Servers[0], group.Servers[1]);
    }

    [Theory]
    [InlineData(ClusterEngine.Raft)]
    [InlineData(ClusterEngine.Postgres)]
    [Trait(Tier.Name, Tier.Full)]
    public async Task Erasures_during_writes_make_no_running_member_load_a_snapshot(ClusterEngine engine)
    {
        var group = await StartThree(engine, Automatic);
        var logged = group.Servers.Select(static server => server.Log.Length).ToList();
        var erased = Eventually.Holds(
            "each member has erased twice",
            () => Task.FromResult(group.Servers.All(static server => server.Log.Split("is erased").Length > 2)),
            2 * Generous,
            Cancellation);

        await Task.WhenAll(Enumerable.Range(0, 6).Select(async writer =>
        {
            while (!erased.IsCompleted)
            {
                await Write(group.Servers[writer % 3], $"key{writer}", new string('x', 2000));
            }
        }));

        await erased;
        await AssertEqualReplicas(group.Servers);
        Assert.All(group.Servers, (server, i) => Assert.DoesNotMatch("Load(ing|ed) the|may remain", server.Log[logged[i]..]));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public async Task A_server_that_has_grown_into_a_cluster_erases_its_Raft_log()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation, Automatic);
        var learner = new MemberAddRequest { PeerURLs = { $"http://127.0.0.1:{LoopbackPorts.Take()}" }, IsLearner = true };
        await new Protos.Cluster.ClusterClient(server.Channel).MemberAddAsync(learner, cancellationToken: Cancellation);
        await Logs(server, "changed to engine Raft");
        await WriteSecrets(server);
        await DeleteSecrets(server);

        await AwaitErasure(server);
    }

    private static async Task Compact(Server server) => await new KV.KVClient(server.Channel)
        .CompactAsync(new CompactionRequest { Revision = await Write(server, "later") }, cancellationToken: Cancellation);

    // The read makes sure that the member has the compaction.
    private static async Task Defragment(Server server)
    {
        await Read(server, "later");
        await new Maintenance.MaintenanceClient(server.Channel).DefragmentAsync(new DefragmentRequest(), cancellationToken: Cancellation);
    }

    private async Task WriteSecrets(Server server)
    {
        await Write(ByteString.CopyFrom([0xff, .. _secrets[0]]), _secrets[1]);
        await Write(ByteString.CopyFromUtf8("overwritten"), _secrets[2]);
        await Write(ByteString.CopyFromUtf8("large"), [.. RandomNumberGenerator.GetBytes(100_000), .. _secrets[3]]);

        Task Write(ByteString key, byte[] value) => Retried(async () => await new KV.KVClient(server.Channel)
            .PutAsync(new PutRequest { Key = key, Value = ByteString.CopyFrom(value) }, cancellationToken: Cancellation));
    }

    // The events of the compacted revision stay, so the deletions are not the last write.
    private async Task DeleteSecrets(Server server)
    {
        foreach (var key in (ByteString[])[ByteString.CopyFrom([0xff, .. _secrets[0]]), ByteString.CopyFromUtf8("large")])
        {
            await new KV.KVClient(server.Channel).DeleteRangeAsync(new DeleteRangeRequest { Key = key }, cancellationToken: Cancellation);
        }

        await Write(server, "overwritten", "kept");
    }

    private List<string> FilesWithSecrets(params Server[] servers) =>
    [
        .. servers.SelectMany(server => FileSearch.Containing(server.DataDirectory, _secrets).Select(file => $"{server.Endpoint} {file}")),
    ];

    private Task AwaitErasure(params Server[] servers) =>
        Eventually.Holds("no file has a secret", () => Task.FromResult(FilesWithSecrets(servers) is []), 2 * Generous, Cancellation);

    private Task AwaitSecretsInTables(MemberGroup group) => Eventually.Holds(
        "the log and a base snapshot have them",
        async () => group is not PostgresGroup || await TablesWithSecrets(group) is [_, _],
        Generous,
        Cancellation);

    private async Task<List<string>> TablesWithSecrets(MemberGroup group)
    {
        if (group is not PostgresGroup { Database: var database })
        {
            return [];
        }

        var records = await Column("record", "log");
        var chunks = (await Column("bytes", "snapshot_chunk")).Select(chunk => Storage.Binary.Zstandard.Decompress(chunk).ToArray());
        return [.. records.Where(HasSecret).Select(static _ => "log").Union(chunks.Where(HasSecret).Select(static _ => "snapshot_chunk"))];

        async Task<byte[][]> Column(string column, string table) =>
            await database.Execute($"SELECT array_agg({column}) FROM granary.{table}", Cancellation) as byte[][] ?? [];

        bool HasSecret(byte[] bytes) => Array.Exists(_secrets, secret => bytes.AsSpan().IndexOf(secret) >= 0);
    }
}
