using Google.Protobuf;
using Grpc.Core;

namespace Granary.Cluster.Tests.Postgres;

/// <summary>
/// Scenarios from known bugs in etcd clusters, named by their etcd issue. A paused leader that served stale reads (20418) is covered in
/// <see cref="PostgresStaleReadTests"/>, and consecutive snapshot transfers (18055) in <see cref="PostgresTroubleTests"/>.
/// </summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Postgres)]
public sealed class PostgresPitfallTests : PostgresTest
{
    private const int Members = 3;

    private static readonly ByteString Key = ByteString.CopyFromUtf8("k");

    /// <summary>One etcd member rejected a write that the others applied, and its revision lagged from then on.</summary>
    [Fact]
    public async Task Issue_14571_what_authentication_refuses_counts_the_same_on_all_members()
    {
        const int times = 6;
        var servers = await Start("--bcrypt-cost=4");
        var auth = new Auth.AuthClient(servers[0].Channel);
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = "r" }, cancellationToken: Cancellation);
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" }, cancellationToken: Cancellation);
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" }, cancellationToken: Cancellation);

        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var refused = 0;
        var written = new int[servers.Length];
        var writers = servers.Select(Write).ToList();
        for (var i = 0; i < times; i++)
        {
            var before = refused;
            await auth.AuthEnableAsync(new AuthEnableRequest(), cancellationToken: Cancellation);
            await Eventually.Holds("writes are refused", () => Task.FromResult(refused > before + 10), Generous, Cancellation);
            await auth.AuthDisableAsync(new AuthDisableRequest(), await LogInAsRoot(servers[0], "r"), cancellationToken: Cancellation);
            var then = written.ToArray();
            await Eventually.Holds(
                "everybody writes",
                () => Task.FromResult(written.Zip(then).All(static pair => pair.First > pair.Second)),
                Generous,
                Cancellation);
        }

        await ending.CancelAsync();
        await Task.WhenAll(writers);
        await AreAlike(servers);

        async Task Write(Server server, int place)
        {
            while (!ending.IsCancellationRequested)
            {
                try
                {
                    await Put(server, "k", "v");
                    written[place]++;
                }
                catch (RpcException exception) when (exception.Status.Detail == "etcdserver: user name is empty")
                {
                    Interlocked.Increment(ref refused);
                }
            }
        }
    }

    /// <summary>A partitioned etcd member sent a watcher events that it had already received.</summary>
    [Fact]
    public async Task Issue_15271_a_watch_that_moves_to_a_lagging_member_gets_no_event_twice()
    {
        await using var group = await PostgresGroup.Start(2, hasWires: true, Cancellation);
        var (leader, behind) = (group.Servers[0], group.Servers[1]);
        var seen = await Put(leader, "k", "1");
        Assert.Equal("1", (await Get(behind, "k"))!.Value.ToStringUtf8());

        // The member is cut off from both the leader and the database.
        TcpProxy[] wires = [group.PeerWireOf(leader), group.PeerWireOf(behind), group.WireOf(behind)];
        Array.ForEach(wires, static wire => wire.Set(TcpProxy.Wire.Cut));
        for (var i = 2; i <= 10; i++)
        {
            seen = await Put(leader, "k", i.ToString(System.Globalization.CultureInfo.InvariantCulture));
        }

        Assert.Equal("1", (await Get(behind, "k", isSerializable: true))!.Value.ToStringUtf8());
        using var watch = new Watch.WatchClient(behind.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Key, StartRevision = seen + 1, ProgressNotify = true } },
            Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation) && watch.ResponseStream.Current.Created);
        var next = watch.ResponseStream.MoveNext(Cancellation);
        await Put(leader, "k", "11");
        Array.ForEach(wires, static wire => wire.Set(TcpProxy.Wire.Whole));
        Assert.True(await next);
        Assert.Equal((seen + 1, "11"), (Assert.Single(watch.ResponseStream.Current.Events).Kv.ModRevision, watch.ResponseStream.Current.Events[0].Kv.Value.ToStringUtf8()));
    }

    /// <summary>A txn that read an old revision had a different result on etcd members that had already compacted it.</summary>
    [Fact]
    public async Task Issue_18667_a_txn_that_reads_an_old_revision_has_one_result_on_all_members_during_compactions()
    {
        const int revisions = 200;
        var servers = await Start();
        for (var i = 0; i < revisions; i++)
        {
            await Put(servers[i % Members], "k", "v");
        }

        for (long compacted = 20; compacted <= revisions; compacted += 20)
        {
            var compaction = new KV.KVClient(servers[compacted / 20 % Members].Channel)
                .CompactAsync(new CompactionRequest { Revision = compacted }, cancellationToken: Cancellation).ResponseAsync;
            await Task.WhenAll(servers.SelectMany(server => ((long[])[compacted - 5, compacted, compacted + 5]).Select(revision => Txn(server, revision))));
            await compaction;
            foreach (var server in servers)
            {
                Assert.Equal("etcdserver: mvcc: required revision has been compacted", await Txn(server, compacted - 1));
                Assert.Equal("", await Txn(server, compacted));
            }
        }

        await AreAlike(servers);

        // The txn writes only if its read succeeds.
        static async Task<string> Txn(Server server, long revision)
        {
            var txn = new TxnRequest
            {
                Success =
                {
                    new RequestOp { RequestRange = new RangeRequest { Key = Key, Revision = revision } },
                    new RequestOp { RequestPut = new PutRequest { Key = ByteString.CopyFromUtf8("read"), Value = ByteString.CopyFromUtf8($"{revision}") } },
                },
            };
            try
            {
                await new KV.KVClient(server.Channel).TxnAsync(txn, cancellationToken: Cancellation);
                return "";
            }
            catch (RpcException exception)
            {
                return exception.Status.Detail;
            }
        }
    }

    private async Task<Server[]> Start(params string[] flags)
    {
        // Prevents spontaneous elections, however busy the machine is.
        string[] all = ["--election-timeout=20000", .. flags];
        return [await Leader(all), await Follower(all), await Follower(all)];
    }

    /// <summary>Checks that all members have applied the same records and reached the same state.</summary>
    private static async Task AreAlike(Server[] servers)
    {
        var revision = await Put(servers[0], "last", "");
        var states = new List<(ulong, uint)>();
        foreach (var server in servers)
        {
            // A linearizable read waits until the member has caught up.
            await Get(server, "last");
            var maintenance = new Maintenance.MaintenanceClient(server.Channel);
            states.Add((
                (await maintenance.StatusAsync(new StatusRequest(), cancellationToken: Cancellation)).RaftAppliedIndex,
                (await maintenance.HashKVAsync(new HashKVRequest { Revision = revision }, cancellationToken: Cancellation)).Hash));
        }

        Assert.Single(states.Distinct());
    }
}
