using System.Net;
using System.Net.Sockets;
using Granary.Client.Connections;
using Microsoft.Extensions.Logging;

namespace Granary.Client.Tests;

/// <summary>The client finds the connection that serves.</summary>
public sealed class EndpointTests(BothServers servers) : ClientTest(servers)
{
    [Theory]
    [InlineData(Product.Etcd)]
    [InlineData(Product.Granary)]
    public async Task A_silent_connection_is_replaced_and_its_write_is_not_repeated(Product product)
    {
        await using var proxy = TcpProxy.To(Of(product));
        var log = new RecordedLog();
        using var loggers = new LoggerFactory([log]);
        var options = new GranaryClientOptions { CallTimeout = Generous, KeepAlivePingDelay = Extended, LoggerFactory = loggers };
        options.Endpoints.Add($"http://{proxy.Endpoint}");
        await using var client = new GranaryClient(options);

        // A write succeeds if it is the first on its connection.
        await client.PutAsync(Prefix, "", cancellationToken: Cancellation);
        var writes = 1;
        var failure = await Assert.ThrowsAsync<GranaryException>(async () =>
        {
            for (; writes < 5; writes++)
            {
                // .NET may open a spare socket for the second request, which must not serve the probes of the silent one.
                proxy.Set(TcpProxy.Wire.Silent);
                var put = client.PutAsync(Prefix, "", cancellationToken: Cancellation);
                await Eventually.Holds("the endpoint is avoided", () => Task.FromResult(IsAvoided()), Generous, Cancellation);
                proxy.SilenceOpenConnections();
                proxy.Set(TcpProxy.Wire.Whole);
                await put;
            }
        });
        Assert.Equal((Grpc.Core.StatusCode.Unavailable, true), (failure.StatusCode, failure.MayHaveHappened));
        Assert.Equal(writes, (await client.GetAsync(Prefix, Cancellation))!.Version);

        bool IsAvoided() => log.Messages.LastOrDefault()?.StartsWith("Avoiding", StringComparison.Ordinal) is true;
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Etcd)]
    public async Task A_learner_among_the_endpoints_fails_no_call()
    {
        await using var group = await RaftGroup.Start(Product.Etcd, 1, Cancellation, "--strict-reconfig-check=false");
        var learner = group.PrepareJoiner();
        var request = new Protos.MemberAddRequest { IsLearner = true, PeerURLs = { group.PeerUrlOf(learner) } };
        await new Protos.Cluster.ClusterClient(group.Servers[0].Channel).MemberAddAsync(request, cancellationToken: Cancellation);
        await learner.StartAgain(Cancellation);

        await using var client = new GranaryClient(learner.Address, group.Servers[0].Address);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => client.PutAsync("a", "", cancellationToken: Cancellation)));
        Assert.Equal(4, (await client.GetAsync("a", Cancellation))!.Version);
    }

    [Fact]
    [Needs(Need.Linux)]
    public async Task An_address_that_drops_packets_does_not_hide_the_next_one()
    {
        // Linux drops the connection requests that do not fit a listener's backlog.
        var dropping = new IPEndPoint(IPAddress.Parse("127.0.0.2"), new Uri(Of(Product.Granary).Address).Port);
        using var listener = new TcpListener(dropping);
        listener.Start(backlog: 0);
        using var filler = new TcpClient();
        await filler.ConnectAsync(dropping, Cancellation);

        var connecting = AddressRace.Connect([dropping.Address, IPAddress.Loopback], dropping.Port, firstIndex: 0, Cancellation);
        using var socket = await connecting.WaitAsync(Generous, Cancellation);
        Assert.Equal(IPAddress.Loopback, ((IPEndPoint)socket.RemoteEndPoint!).Address.MapToIPv4());
    }
}
