using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Granary.Hosting.Listening;
using Granary.Protos;
using Granary.TestSupport;
using Microsoft.AspNetCore.Connections;
using Microsoft.Extensions.DependencyInjection;

namespace Granary.Server.Tests.Connections;

/// <summary>At the connection limit, connections that have sent no data are closed first, and established ones stay.</summary>
public sealed class ConnectionLimitTests
{
    private const int Most = 20;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Silent_connections_do_not_lock_out_clients()
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { MaxConnections = Most });
        await Put(server);
        var silent = await Task.WhenAll(Enumerable.Range(0, 10 * Most).Select(_ => Connect(server)));
        var bound = server.Services.GetRequiredService<ConnectionLimit>();
        await Eventually.Holds(
            "no more are left than there may be",
            () => Task.FromResult(bound.Refused >= 9 * Most && bound.Open <= Most),
            Generous,
            Cancellation);

        await Put(server);
        using var another = Channels.To(server.Address);
        await new KV.KVClient(another).PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("b") }, cancellationToken: Cancellation);
        Array.ForEach(silent, static socket => socket.Dispose());
        await Eventually.Holds("the two channels are left", () => Task.FromResult(bound.Open == 2), Generous, Cancellation);
    }

    [Fact]
    public async Task At_the_limit_established_connections_stay_and_a_new_one_is_rejected()
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { MaxConnections = Most });
        var known = new List<Socket>();
        for (var i = 0; i < Most; i++)
        {
            known.Add(await Connect(server));
            Assert.StartsWith("HTTP/1.1 200", await Invoke(known[^1]), StringComparison.Ordinal);
        }

        Assert.False(await GetsIn(server));

        foreach (var socket in known)
        {
            Assert.StartsWith("HTTP/1.1 200", await Invoke(socket), StringComparison.Ordinal);
        }

        known[0].Dispose();
        await Eventually.Holds("there is room for another", () => GetsIn(server), Generous, Cancellation);
        known.ForEach(static socket => socket.Dispose());
    }

    [Fact]
    public async Task The_oldest_silent_connection_is_closed_first()
    {
        var bound = new ConnectionLimit(100, maxSilent: 3);
        var connections = Enumerable.Range(0, 5).Select(static _ => new DefaultConnectionContext()).ToArray();
        var serving = connections[..4].Select(connection => bound.Serve(connection, Open)).ToList();
        await serving[0];
        Assert.Equal([true, false, false, false], connections[..4].Select(static connection => connection.ConnectionClosed.IsCancellationRequested));

        ConnectionLimit.MarkEstablished(connections[1]);
        serving.Add(bound.Serve(connections[4], Open));
        Assert.DoesNotContain(connections[1..], static connection => connection.ConnectionClosed.IsCancellationRequested);
        Assert.Equal((4, 1), (bound.Open, bound.Refused));

        foreach (var connection in connections[1..])
        {
            connection.Abort(new ConnectionAbortedException());
        }

        await Task.WhenAll(serving);
        Assert.Equal(0, bound.Open);

        static async Task Open(ConnectionContext connection) =>
            await Task.Delay(Timeout.Infinite, connection.ConnectionClosed).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static async Task Put(InProcessServer server) =>
        await server.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8("a") }, cancellationToken: Cancellation);

    private static async Task<Socket> Connect(InProcessServer server)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            await socket.ConnectAsync(IPAddress.Loopback, new Uri(server.Address).Port, Cancellation);
        }
        catch (SocketException exception) when (exception.SocketErrorCode == SocketError.ConnectionReset)
        {
            // The server closed the connection before the connect completed.
        }

        return socket;
    }

    private static async Task<bool> GetsIn(InProcessServer server)
    {
        using var socket = await Connect(server);
        return (await Invoke(socket)).StartsWith("HTTP/1.1 200", StringComparison.Ordinal);
    }

    /// <summary>Returns the response, or an empty string if the connection is closed.</summary>
    private static async Task<string> Invoke(Socket socket)
    {
        try
        {
            await socket.SendAsync(Encoding.ASCII.GetBytes("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n"), Cancellation);
            var answer = new byte[4096];
            return Encoding.ASCII.GetString(answer, 0, await socket.ReceiveAsync(answer, Cancellation));
        }
        catch (SocketException)
        {
            return "";
        }
    }
}
