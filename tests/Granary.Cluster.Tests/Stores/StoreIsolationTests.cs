using System.Security.Cryptography;
using Google.Protobuf;
using Granary.Protos.Admin;
using Grpc.Core;
using Grpc.Net.Client;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>Nothing crosses between the stores of one process.</summary>
public sealed class StoreIsolationTests : StoreTest
{
    private static readonly PutRequest AnyPut = new() { Key = Bytes("key") };

    [Fact]
    public async Task Keys_revisions_events_leases_compactions_and_alarms_belong_to_one_store()
    {
        var server = await Found(1);
        await Create("a");
        var created = await Create("b");
        var a = Stores.Connect("a", server);
        GrpcChannel[] others = [Stores.Connect("b", server), server.Channel];
        using var ownWatch = await OpenWatch.Start(a, "key");
        var watches = await Task.WhenAll(others.Select(static other => OpenWatch.Start(other, "key")));

        await Put(a, "key", "first");
        await new Lease.LeaseClient(a).LeaseGrantAsync(new() { ID = 7, TTL = 1000 }, Call);
        await new KV.KVClient(a).CompactAsync(new() { Revision = await Put(a, "key", "second"), Physical = true }, Call);
        Assert.Equal([2, 3], await ownWatch.RevisionsThrough(3));
        await Admin.StoreSetAsync(new() { Name = "a", Settings = new() { QuotaBytes = 1 } }, Call);
        await Eventually.Holds("a is full", () => Put(a, "key", "").ContinueWith(static put => put.IsFaulted), Generous, Cancellation);
        await AssertFails(new KV.KVClient(a).PutAsync(AnyPut, Call), StatusCode.ResourceExhausted, "database space exceeded");
        await Stores.Await("a", static store => store.Errors.Contains("the alarm NOSPACE is active"), Cancellation);

        foreach (var (other, watch) in others.Zip(watches))
        {
            var everything = new RangeRequest { Key = Bytes("\0"), RangeEnd = Bytes("\0"), Revision = 1 };
            Assert.Equal(1, (await new KV.KVClient(other).RangeAsync(everything, Call)).Header.Revision);
            Assert.Empty((await new Lease.LeaseClient(other).LeaseLeasesAsync(new(), Call)).Leases);
            Assert.Equal(2, await Put(other, "key", "own"));
            Assert.Equal("own", (await watch.Next()).Events.Single().Kv.Value.ToStringUtf8());
            watch.Dispose();
        }

        var cluster = new Protos.Cluster.ClusterClient(others[0]);
        var members = await cluster.MemberListAsync(new(), Call);
        Assert.Equal(created.Id, members.Header.ClusterId);
        Assert.Equal([Stores.AddressOf("b", server)], members.Members.Single().ClientURLs);
        await AssertFails(cluster.MemberAddAsync(new() { PeerURLs = { server.PeerAddress } }, Call), StatusCode.FailedPrecondition, "move");
        await AssertFails(new StoreAdmin.StoreAdminClient(a).StoreListAsync(new(), Call), StatusCode.FailedPrecondition, "the store a");
        Assert.Equal("own", await PlainHttp.Get(Stores.AddressOf("b", server) + "/kv/key", Cancellation));
        Assert.Equal(1, await RaftGroup.Metric(Stores.AddressOf("b", server), "etcd_mvcc_put_total", Cancellation));
        Assert.Equal(1, await RaftGroup.Metric(server, "etcd_mvcc_put_total", Cancellation));
    }

    [Theory, Trait(Tier.Name, Tier.Native)]
    [InlineData("simple")]
    [InlineData("jwt,sign-method=HS256,priv-key=secret")]
    [Needs(Need.Etcd)]
    public async Task A_token_opens_only_the_store_that_issued_it(string tokens)
    {
        var server = NewGroup($"--auth-token={tokens}", "--bcrypt-cost=4", "--audit-log=stderr").Prepare(1)[0];
        Stores.Prepare(server);
        await File.WriteAllTextAsync(Path.Combine(server.Home, "secret"), new string('s', 64), Cancellation);
        await server.StartAgain(Cancellation);
        await Create("a", static request => request.RootPassword = "root");
        await Create("b", static request => request.RootPassword = "root");
        await AuthSetup.Enable(server, Cancellation);

        GrpcChannel[] stores = [server.Channel, Stores.Connect("a", server), Stores.Connect("b", server)];
        foreach (var issuer in stores)
        {
            var login = await new Protos.Auth.AuthClient(issuer).AuthenticateAsync(new() { Name = "root", Password = "root" }, Call);
            var asRoot = Call.WithHeaders(new Metadata { { "token", login.Token } });
            await new KV.KVClient(issuer).PutAsync(AnyPut, asRoot);
            await AssertFails(new KV.KVClient(issuer).PutAsync(AnyPut, Call), StatusCode.InvalidArgument, "user name is empty");
            foreach (var other in stores.Except([issuer]))
            {
                await AssertFails(new KV.KVClient(other).PutAsync(AnyPut, asRoot), StatusCode.Unauthenticated, "invalid auth token");
            }
        }

        var open = new StoreCreateRequest { Name = "open", Settings = new() { Port = Stores.PortOf("open") } };
        var root = await LogInAsRoot(server, "root");
        await AssertFails(Admin.StoreCreateAsync(open, Call), StatusCode.InvalidArgument, "user name is empty");
        await AssertFails(Admin.StoreCreateAsync(open, Call.WithHeaders(root)), StatusCode.FailedPrecondition, "open to all");
        await Logs(server, "KV/Put\",\"store\":\"b\",\"user\":\"root\"");
    }

    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_damaged_store_fails_alone_and_returns_when_it_is_repaired()
    {
        var server = await Found(1);
        var damaged = await Create("damaged");
        await Create("intact");
        await Write("damaged", server, "key", "kept");
        Assert.Equal(0, await server.Stop(Cancellation));
        var current = Path.Combine(DirectoryOf(damaged, server), "store", "CURRENT");
        var original = await File.ReadAllBytesAsync(current, Cancellation);
        await File.WriteAllTextAsync(current, "garbage", Cancellation);

        await server.StartAgain(Cancellation);
        await Write("intact", server, "key", "value");
        await Write(server, "key");
        var status = await Stores.Await("damaged", static store => store.Replicas[0].Error.Length > 0, Cancellation);
        Assert.Equal(StoreStatus.Types.State.Unavailable, status.State);
        var metrics = await PlainHttp.Get(server.Address + "/metrics", Cancellation);
        Assert.Contains("granary_named_store_open{store=\"damaged\"} 0", metrics, StringComparison.Ordinal);
        await Assert.ThrowsAsync<RpcException>(() => Put(Stores.Connect("damaged", server), "key", "lost"));

        await File.WriteAllBytesAsync(current, original, Cancellation);
        await Stores.AwaitReady("damaged", Cancellation);
        Assert.Equal("kept", await Read("damaged", server, "key"));
    }

    [Fact, Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux)]
    public async Task A_flood_or_a_cold_list_causes_no_election_in_another_store()
    {
        await Found(3);
        await Create("busy");
        await Create("calm");
        await AwaitPreferredLeader("calm");
        var term = await TermOf("calm");

        var clients = Members.Select(member => new KV.KVClient(Stores.Connect("busy", member))).ToList();
        await Task.WhenAll(Enumerable.Range(0, 300).Select(Flood));
        Assert.Equal(term, await TermOf("calm"));

        // The restart empties the members' own caches.
        await Task.WhenAll(Members.Select(static member => member.Stop(Cancellation)));
        await Stores.Group.StartAll(Cancellation);
        await Stores.AwaitReady("busy", Cancellation);
        await AwaitPreferredLeader("calm");
        term = await TermOf("calm");
        Members.ToList().ForEach(PageCache.Evict);
        var pages = await Task.WhenAll(Enumerable.Range(10, 60).Select(async number => await List(number)));
        Assert.All(pages, static page => Assert.Equal(500, page.Kvs.Count));
        Assert.Equal(term, await TermOf("calm"));

        AsyncUnaryCall<RangeResponse> List(int number) =>
            clients[number % clients.Count].RangeAsync(new() { Key = Bytes($"{number}"), RangeEnd = Bytes("\0"), Limit = 500 }, Call);

        async Task Flood(int number)
        {
            var busy = clients[number % clients.Count];
            var value = ByteString.CopyFrom(RandomNumberGenerator.GetBytes(8 << 10));
            for (var i = 0; i < 30; i++)
            {
                await busy.PutAsync(new() { Key = Bytes($"{number}/{i}"), Value = value }, Call);
                if (number < 10)
                {
                    await List(number);
                }
            }
        }
    }
}
