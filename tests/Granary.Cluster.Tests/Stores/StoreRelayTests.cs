using System.Net;
using System.Net.Sockets;
using Grpc.Core;
using Grpc.Net.Client;
using static Granary.TestSupport.Utf8Text;

namespace Granary.Cluster.Tests.Stores;

/// <summary>The clients at a member that has no replica of their store.</summary>
public sealed class StoreRelayTests : StoreTest
{
    [Fact, Trait(Tier.Name, Tier.Native)]
    public async Task A_stopping_relay_ends_its_streams_with_a_status_and_lets_a_call_in_flight_finish()
    {
        var host = await Found(1);
        var relay = await Stores.AddHost(Cancellation, "--max-stores=0");
        await Create("a");
        using var direct = await OpenWatch.Start(Stores.Connect("a", host), "key");
        using var relayed = await OpenWatch.Start(Stores.Connect("a", relay), "key");

        // The put is in flight from when the server asks for its value.
        using var put = new TcpClient();
        await put.ConnectAsync(IPEndPoint.Parse(Stores.EndpointOf("a", relay)), Cancellation);
        using var responses = new StreamReader(put.GetStream());
        put.Client.Send("PUT /kv/key HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\nExpect: 100-continue\r\n\r\n"u8);
        Assert.Equal("HTTP/1.1 100 Continue", await responses.ReadLineAsync(Cancellation));

        var stopping = relay.Stop(Cancellation);
        Assert.Equal("etcdserver: server stopped", (await Assert.ThrowsAsync<RpcException>(relayed.Next)).Status.Detail);
        put.Client.Send("v"u8);
        Assert.Contains("HTTP/1.1 20", await responses.ReadToEndAsync(Cancellation), StringComparison.Ordinal);
        Assert.Equal(0, await stopping);
        Assert.Equal([2], await direct.RevisionsThrough(2));
    }

    [Theory, Trait(Tier.Name, Tier.Full)]
    [Needs(Need.Linux)]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Connections_are_spread_and_leave_only_the_replica_that_is_cut_off_or_hangs(bool hangs)
    {
        var group = NewGroup(hasWires: true);
        await Stores.Found(3, Cancellation);
        var relay = await Stores.AddHost(Cancellation, "--max-stores=0");
        await Create("a");
        var leader = Stores.MemberNamed((await AwaitPreferredLeader("a")).Leader);
        var failing = await ReplicaId("a", leader);
        var watches = new Dictionary<ulong, OpenWatch>();
        for (var i = 0; i < 3; i++)
        {
            var channel = Stores.Connect("a", relay);
            watches.Add(await WriteAt(channel, "other"), await OpenWatch.Start(channel, "key"));
        }

        if (hangs)
        {
            Signals.TrySend(leader.ProcessId, Signals.StandStill);
        }
        else
        {
            Members.Except([leader, relay]).ToList().ForEach(follower => group.Partition(leader, [follower]));
        }

        watches.Remove(failing, out var ended);
        Assert.NotEqual(StatusCode.DeadlineExceeded, (await Assert.ThrowsAsync<RpcException>(ended!.Next)).StatusCode);
        Assert.NotEqual(failing, await WriteAt(Stores.Connect("a", relay), "key"));
        foreach (var watch in watches.Values)
        {
            Assert.Single((await watch.Next()).Events);
        }

        await leader.Kill(Cancellation);
    }

    // Returns the replica that has served the put.
    private static async Task<ulong> WriteAt(GrpcChannel channel, string key) =>
        (await new KV.KVClient(channel).PutAsync(new() { Key = Bytes(key) }, Call)).Header.MemberId;
}
