using Granary.Storage.Stores;
using Granary.Storage.Stores.Rocks;
using Grpc.Core;

namespace Granary.Cluster.Tests;

/// <summary>Executes the manual's recovery procedures step by step. This suite's README lists where the others are tested.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class RecoveryProcedureTests : GroupTest
{
    public static TheoryData<ClusterEngine> Engines => [ClusterEngine.Raft, ClusterEngine.Postgres];

    [Theory]
    [MemberData(nameof(Engines))]
    [Needs(Need.Etcd)]
    public async Task The_CORRUPT_alarm_ends_when_the_store_is_rebuilt(ClusterEngine engine)
    {
        var manual = await File.ReadAllTextAsync(Path.Combine(Repository.Root, "docs", "operations", "maintenance.md"), Cancellation);
        Assert.Contains("move `store/` out of its data directory", manual, StringComparison.Ordinal);
        var group = await StartThree(engine, "--corrupt-check-time=500ms");
        var (healthy, corrupt) = await CorruptOneReplica(group);
        await corrupt.StartAgain(Cancellation);
        await Eventually.Holds("there is an alarm", async () => (await StatusOf(healthy)).Errors.Count > 0, Generous, Cancellation);
        var id = (await StatusOf(corrupt)).Header.MemberId;
        Assert.Equal($"memberID:{id} alarm:CORRUPT", (await Etcdctl(healthy, "alarm", "list")).Trim());

        await corrupt.Stop(Cancellation);
        MoveAway(corrupt, StoreOf(corrupt));
        await corrupt.StartAgain(Cancellation);
        await Etcdctl(healthy, "alarm", "disarm");

        Assert.Equal("right", await Read(corrupt, "a"));
        await AssertEqualReplicas(group.Servers);
    }

    [Theory]
    [MemberData(nameof(Engines))]
    public async Task A_member_that_fails_the_initial_check_starts_without_the_directory_that_it_names(ClusterEngine engine)
    {
        var (_, corrupt) = await CorruptOneReplica(await StartThree(engine));
        corrupt.Flags.Add("--experimental-initial-corrupt-check");
        await AssertRefused(corrupt, $"{StoreOf(corrupt)} differs from the other members' replicas");

        MoveAway(corrupt, StoreOf(corrupt));
        await corrupt.StartAgain(Cancellation);
        Assert.Equal("right", await Read(corrupt, "a"));
    }

    [Theory]
    [MemberData(nameof(Engines))]
    [Needs(Need.Etcd)]
    public async Task The_NOSPACE_alarm_ends_after_a_deletion_a_compaction_and_a_defragmentation(ClusterEngine engine)
    {
        var group = await StartThree(engine, "--quota-backend-bytes=8MiB");
        var member = group.Servers[1];
        var rejected = await Assert.ThrowsAsync<RpcException>(() => WriteMebibytes(member, "large", 200));
        Assert.Equal(StatusCode.ResourceExhausted, rejected.StatusCode);

        await Etcdctl(member, "del", "--prefix", "large");
        await Etcdctl(member, "compaction", "--physical", $"{(await StatusOf(member)).Header.Revision}");
        await Etcdctl(member, "defrag", "--cluster");
        await Etcdctl(member, "alarm", "disarm");

        await Task.WhenAll(group.Servers.Select(static server => WriteMebibytes(server, "after", 1)));
        Assert.Empty(await Etcdctl(member, "alarm", "list"));
    }

    [Theory]
    [MemberData(nameof(Engines))]
    [Needs(Need.Etcd)]
    public async Task A_member_whose_data_directory_is_lost_is_replaced(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        var healthy = await group.AwaitLeader(Generous, Cancellation);
        var lost = AnyBut(group, healthy);
        var id = await IdOf(lost);
        await Write(healthy, "a", "1");
        await lost.Kill(Cancellation);
        MoveAway(lost, lost.DataDirectory);

        if (engine == ClusterEngine.Raft)
        {
            await Etcdctl(healthy, "member", "remove", id);
            var added = await Etcdctl(healthy, "member", "add", lost.MemberName, $"--peer-urls={lost.PeerAddress}");
            var variables = added.Split('\n').Where(static line => line.StartsWith("ETCD_INITIAL_CLUSTER", StringComparison.Ordinal));
            lost.Flags.Remove($"--initial-cluster={((RaftGroup)group).InitialCluster}");
            foreach (var variable in variables.Select(static line => line.Split('=', 2)))
            {
                lost.Variables[variable[0]] = variable[1].Trim('"');
            }
        }

        await lost.StartAgain(Cancellation);
        Assert.Equal("1", await Read(lost, "a"));
        Assert.Equal(3, (await MembersOf(lost)).Count);
    }

    [Theory]
    [MemberData(nameof(Engines))]
    [Needs(Need.Etcd)]
    public async Task A_cluster_is_restored_with_later_revisions_and_without_the_root_password(ClusterEngine engine)
    {
        var group = await StartThree(engine);
        var (first, last) = (group.Servers[0], group.Servers[2]);
        var snapshot = Path.Combine(first.Home, "backup.db");
        var revision = await Write(first, "a", "1");
        await Etcdctl(first, "user", "add", "root:forgotten");
        await Etcdctl(first, "auth", "enable");
        await Etcdctl(first, "--user=root:forgotten", "snapshot", "save", snapshot);
        await Task.WhenAll(group.Servers.Select(static server => server.Kill(Cancellation)));
        group.Servers.ToList().ForEach(static server => MoveAway(server, server.DataDirectory));

        if (group is RaftGroup raft)
        {
            const string Token = "--initial-cluster-token=restored-1";
            foreach (var server in group.Servers.Except([last]))
            {
                var url = $"--initial-advertise-peer-urls={server.PeerAddress}";
                await Restore(server, $"--name={server.MemberName}", url, $"--initial-cluster={raft.InitialCluster}", Token);
            }

            Array.ForEach(["--witness", Token], last.Flags.Add);
            await raft.StartAll(Cancellation);
        }
        else
        {
            await Restore(first);
            group.Servers.ToList().ForEach(static server => server.Flags.Add("--postgres-schema=restored"));
            await group.Mend(Cancellation);
        }

        await first.Stop(Cancellation);
        Assert.Equal("1", await Read(group.Servers[1], "a"));
        Assert.True(await Write(group.Servers[1], "b") > revision + 1000);

        async Task Restore(Server server, params string[] flags)
        {
            flags = [$"--data-dir={server.DataDirectory}", "--bump-revision=1000", "--mark-compacted", "--auth-disabled", .. flags];
            var run = await Tool.Granary(Cancellation, ["snapshot", "restore", snapshot, .. flags]);
            Assert.True(run.ExitCode == 0, run.All);
        }
    }

    [Fact]
    public async Task A_Raft_member_whose_last_acknowledged_entry_is_damaged_is_refused_and_replaced()
    {
        var group = (RaftGroup)await StartThree(ClusterEngine.Raft);
        var damaged = AnyBut(group, await group.AwaitLeader(Generous, Cancellation));
        await Write(damaged, "a", "right");
        await Read(damaged, "a");
        await damaged.Kill(Cancellation);
        var segment = Directory.GetFiles(Path.Combine(damaged.DataDirectory, "raft", "journal"), "*.segment").Max()!;
        await File.WriteAllBytesAsync(segment, Falsified(await File.ReadAllBytesAsync(segment, Cancellation)), Cancellation);

        await AssertRefused(damaged, segment, "has lost its votes", "add it again with an empty data directory");
        await group.Readmit(damaged, Cancellation);
        Assert.Equal("right", await Read(damaged, "a"));
    }

    private static string StoreOf(Server server) => Path.Combine(server.DataDirectory, "store");

    private static void MoveAway(Server server, string directory) => Directory.Move(directory, Path.Combine(server.Home, "moved"));

    private static byte[] Falsified(byte[] bytes)
    {
        "wrong"u8.CopyTo(bytes.AsSpan(bytes.AsSpan().LastIndexOf("right"u8)));
        return bytes;
    }

    // Stops a follower, and changes a value in its store.
    private static async Task<(Server Healthy, Server Corrupt)> CorruptOneReplica(MemberGroup group)
    {
        var healthy = await group.AwaitLeader(Generous, Cancellation);
        var corrupt = AnyBut(group, healthy);
        await Write(healthy, "a", "right");
        await Read(corrupt, "a");
        await corrupt.Stop(Cancellation);

        using var store = new RocksStore(new RocksStoreOptions { Directory = StoreOf(corrupt) });
        using var snapshot = store.Snapshot();
        using var cursor = snapshot.ScanOnce(Family.Latest);
        using var batch = store.CreateBatch();
        Assert.True(cursor.MoveNext());
        batch.Put(Family.Latest, cursor.Key, Falsified(cursor.Value.ToArray()));
        store.Write(batch);
        store.Flush();
        return (healthy, corrupt);
    }
}
