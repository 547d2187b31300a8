using System.Net;
using System.Net.Sockets;
using Granary.TestSupport;

namespace Granary.Client.Tests;

/// <summary>Connections that a stopping server accepts but never serves.</summary>
public sealed class HandshakeTests
{
    private const int PrefaceBytes = 24;
    private const int FrameHeaderBytes = 9;
    private const byte HeadersFrame = 1;

    private static readonly byte[] GoAway = [0, 0, 8, 7, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("goaway")]
    [InlineData("close")]
    [InlineData("reset")]
    public async Task A_write_is_sent_only_to_the_next_endpoint(string ending)
    {
        await using var server = await TestSupport.Server.Start(Product.Etcd, Stop);
        for (var round = 1; round <= 100; round++)
        {
            using var listener = new TcpListener(IPAddress.Loopback, 0);
            listener.Start();
            var rejecting = Reject(listener, ending, readsPreface: round % 2 == 0);
            await using var client = new GranaryClient(new GranaryClientOptions
            {
                Endpoints = { $"http://{listener.LocalEndpoint}", server.Address },
                CallTimeout = TimeSpan.FromMinutes(1),
            });

            // Calls alternate between the endpoints.
            await client.PutAsync("key", "", cancellationToken: Stop);
            await client.PutAsync("key", "", cancellationToken: Stop);

            Assert.Equal(2 * round, (await client.GetAsync("key", Stop))!.Version);
            Assert.DoesNotContain(HeadersFrame, FrameTypes(await rejecting.WaitAsync(TimeSpan.FromSeconds(30), Stop)));
        }
    }

    /// <summary>Ends one connection, and returns what the client has sent on it.</summary>
    private static async Task<byte[]> Reject(TcpListener listener, string ending, bool readsPreface)
    {
        using var socket = await listener.AcceptSocketAsync(Stop);
        listener.Stop();
        if (readsPreface)
        {
            await socket.ReceiveAsync(new byte[1], SocketFlags.Peek, Stop);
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
            await stream.WriteAsync(GoAway, Stop);
        }
        else
        {
            socket.Shutdown(SocketShutdown.Send);
        }

        // The client may reset the connection.
        await stream.CopyToAsync(received, Stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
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
