using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Granary.Server.Tests.Connections;

/// <summary>The server detects clients that vanished without closing their connections, and closes them.</summary>
public sealed class LostClientTests
{
    // The value that marks a keep-alive timer in Linux's connection table.
    private const int KeepAliveTimer = 2;

    // The layout of an HTTP/2 frame, RFC 9113, sections 4.1 and 6.7.
    private const int HeaderBytes = 9;
    private const int TypeOffset = 3;
    private const int FlagsOffset = 4;
    private const byte Ping = 6;
    private const byte Acknowledged = 1;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(60);

    private static readonly byte[] Hello = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_client_stays_connected_while_it_acknowledges_pings_and_is_disconnected_when_it_stops()
    {
        // The idle timeout would also close the connection, so it is out of reach here.
        await using var server = await InProcessServer.Start(Cancellation, static options => options with
        {
            PingInterval = TimeSpan.FromSeconds(1),
            PingTimeout = TimeSpan.FromSeconds(3),
            IdleConnectionTimeout = TimeSpan.FromHours(1),
        });
        using var connection = new NetworkStream(await Connect(server), ownsSocket: true);
        await connection.WriteAsync(Hello, Cancellation);

        // Together these take longer than one interval and one timeout.
        for (var acknowledged = 0; acknowledged < 5; acknowledged++)
        {
            var ping = await NextPing(connection).WaitAsync(Deadline, Cancellation);
            Assert.True(ping is not null, $"the server closed the connection after {acknowledged} acknowledged pings");
            ping[FlagsOffset] = Acknowledged;
            await connection.WriteAsync(ping, Cancellation);
        }

        Assert.NotNull(await NextPing(connection).WaitAsync(Deadline, Cancellation));
        Assert.Null(await NextPing(connection).WaitAsync(Deadline, Cancellation));
    }

    [Fact]
    [Needs(Need.Linux)]
    public async Task Every_connection_has_TCP_keep_alive()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var socket = await Connect(server);
        await socket.SendAsync(Hello, Cancellation);
        Assert.True(await socket.ReceiveAsync(new byte[1024], Cancellation).AsTask().WaitAsync(Deadline, Cancellation) > 0);
        var (local, remote) = (((IPEndPoint)socket.LocalEndPoint!).Port, ((IPEndPoint)socket.RemoteEndPoint!).Port);
        var connections = (await File.ReadAllLinesAsync("/proc/net/tcp", Cancellation)).Skip(1)
            .Select(static line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries));

        // The server's end is the one whose remote port is ours.
        var own = connections.Single(fields => PortOf(fields[1]) == remote && PortOf(fields[2]) == local);
        Assert.Equal(KeepAliveTimer, int.Parse(own[5].Split(':')[0], NumberStyles.HexNumber, CultureInfo.InvariantCulture));
    }

    /// <summary>Reads frames until a PING arrives; null when the server closes the connection first.</summary>
    private static async Task<byte[]?> NextPing(NetworkStream connection)
    {
        try
        {
            while (true)
            {
                var header = new byte[HeaderBytes];
                await connection.ReadExactlyAsync(header, Cancellation);
                var payload = new byte[BinaryPrimitives.ReadInt32BigEndian(header) >>> 8];
                await connection.ReadExactlyAsync(payload, Cancellation);
                if (header[TypeOffset] == Ping)
                {
                    return [.. header, .. payload];
                }
            }
        }
        catch (IOException)
        {
            return null;
        }
    }

    private static int PortOf(string address) => int.Parse(address.Split(':')[1], NumberStyles.HexNumber, CultureInfo.InvariantCulture);

    private static async Task<Socket> Connect(InProcessServer server)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(IPAddress.Loopback, new Uri(server.Address).Port, Cancellation);
        return socket;
    }
}
