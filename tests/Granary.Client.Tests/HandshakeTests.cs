using System.Net;
using System.Net.Sockets;
using Granary.TestSupport;

namespace Granary.Client.Tests;

/// <summary>Connections that a stopping or frozen server accepts but never serves.</summary>
[Needs(Need.Etcd)]
public sealed class HandshakeTests
{
    private const int PrefaceBytes = 24;
    private const int FrameHeaderBytes = 9;
    private const byte HeadersFrame = 1;
    private const int Pairs = 10;

    private static readonly byte[] GoAway = [0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("goaway")]
    [InlineData("close")]
    [InlineData("reset")]
    public async Task A_write_is_sent_only_to_the_next_endpoint(string ending)
    {
        await using var server = await TestSupport.Server.Start(Product.Etcd, Cancellation);
        for (var round = 1; round <= 100; round++)
        {
            using var listener = new TcpListener(IPAddress.Loopback, 0);
            listener.Start();
            var rejecting = Reject(listener, ending, readsPreface: round % 2 == 0);
            await using var client = Connect(listener, server.Address);

            // Calls alternate between the endpoints.
            await client.PutAsync("key", "", cancellationToken: Cancellation);
            await client.PutAsync("key", "", cancellationToken: Cancellation);

            Assert.Equal(2 * round, (await client.GetAsync("key", Cancellation))!.Version);
            Assert.DoesNotContain(HeadersFrame, FrameTypes(await rejecting.WaitAsync(TimeSpan.FromSeconds(30), Cancellation)));
        }
    }

    [Fact]
    public async Task Writes_leave_a_frozen_server_without_being_sent_to_it()
    {
        await using var server = await TestSupport.Server.Start(Product.Etcd, Cancellation);
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        await using var client = Connect(frozen, server.Address);

        await CallBothEndpoints(() => client.PutAsync("key", "", cancellationToken: Cancellation));

        Assert.Equal(2 * Pairs, (await client.GetAsync("key", Cancellation))!.Version);
        using var connection = await frozen.AcceptTcpClientAsync(Cancellation);
        using var received = new MemoryStream();
        await connection.GetStream().CopyToAsync(received, Cancellation).WaitAsync(TimeSpan.FromSeconds(30), Cancellation);
        Assert.DoesNotContain(HeadersFrame, FrameTypes(received.ToArray()));
    }

    [Fact]
    public async Task Watches_leave_a_frozen_server()
    {
        await using var server = await TestSupport.Server.Start(Product.Etcd, Cancellation);
        await using var writer = new GranaryClient(new GranaryClientOptions { Endpoints = { server.Address } });
        await writer.PutAsync("key", "", cancellationToken: Cancellation);
        using var frozen = new TcpListener(IPAddress.Loopback, 0);
        frozen.Start();
        await using var client = Connect(frozen, server.Address);

        await CallBothEndpoints(async () =>
            Assert.True(
                await client.WatchAsync(KeyRange.Prefix("key"), new WatchOptions { StartRevision = 1 }, Cancellation)
                    .AnyAsync(Cancellation)));
    }

    [Fact]
    public async Task A_last_attempt_that_times_out_still_names_the_earlier_cause()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        await using var client = new GranaryClient(
            new GranaryClientOptions { Endpoints = { $"http://{listener.LocalEndpoint}" }, CallTimeout = TimeSpan.FromSeconds(10) });

        // Only the first connection is accepted.
        var reading = client.GetAsync("key", Cancellation);
        using var socket = await listener.AcceptSocketAsync(Cancellation);
        socket.Shutdown(SocketShutdown.Send);

        var failure = await Assert.ThrowsAsync<GranaryException>(() => reading);
        Assert.Contains("check the endpoint's scheme", failure.Message);
    }

    private static GranaryClient Connect(TcpListener faulty, string healthy) => new(new GranaryClientOptions
    {
        Endpoints = { $"http://{faulty.LocalEndpoint}", healthy },
        CallTimeout = TimeSpan.FromMinutes(1),
    });

    /// <summary>Starts one call per endpoint at a time, so that later calls queue behind the first on the frozen connection.</summary>
    private static async Task CallBothEndpoints(Func<Task> call)
    {
        List<Task> calls = [];
        for (var pair = 0; pair < Pairs; pair++)
        {
            calls.AddRange(call(), call());
            await Task.WhenAny(calls[^2..]).WaitAsync(TimeSpan.FromSeconds(50), Cancellation);
        }

        await Task.WhenAll(calls).WaitAsync(TimeSpan.FromSeconds(50), Cancellation);
    }

    /// <summary>Ends one connection, and returns what the client has sent on it.</summary>
    private static async Task<byte[]> Reject(TcpListener listener, string ending, bool readsPreface)
    {
        using var socket = await listener.AcceptSocketAsync(Cancellation);
        listener.Stop();
        if (readsPreface)
        {
            await socket.ReceiveAsync(new byte[1], SocketFlags.Peek, Cancellation);
        }

        if (ending == "reset")
        {
            socket.LingerState = new LingerOption(enable: true, seconds: 0);
            return [];
        }

        await using var stream = new NetworkStream(socket);
        using var received = new MemoryStream();
        if (ending == "goaway")
        {
            await stream.WriteAsync(GoAway, Cancellation);
        }
        else
        {
            socket.Shutdown(SocketShutdown.Send);
        }

        // The client may reset the connection.
        await stream.CopyToAsync(received, Cancellation).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return received.ToArray();
    }

    private static IEnumerable<byte> FrameTypes(byte[] sent)
    {
        for (var at = PrefaceBytes; at + FrameHeaderBytes <= sent.Length; at += FrameHeaderBytes + (sent[at + 1] << 8) + sent[at + 2])
        {
            yield return sent[at + 3];
        }
    }
}
