using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Granary.Hosting.Listening;
using Granary.TestSupport;
using static Granary.TestSupport.Http2Frames;

namespace Granary.Server.Tests.Connections;

/// <summary>A stopping server leaves it to a gRPC client to close its connection.</summary>
public sealed class LingeringCloseTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_connection_without_streams_stays_open_although_the_client_still_sends()
    {
        var server = await InProcessServer.Start(Cancellation);
        using var client = new TcpClient { NoDelay = true };
        await client.ConnectAsync(IPEndPoint.Parse(server.Channel.Target), Cancellation);
        var connection = client.GetStream();
        await connection.WriteAsync(Beginning(ushort.MaxValue), Cancellation);
        await connection.ReadExactlyAsync(new byte[FrameHeaderBytes], Cancellation);

        var start = Stopwatch.GetTimestamp();
        var stopping = server.DisposeAsync();
        var closed = Record.ExceptionAsync(() => connection.CopyToAsync(Stream.Null, Cancellation)).AsTask();
        await Eventually.Holds("the server closes the connection", IsClosed, Generous, Cancellation);
        var open = Stopwatch.GetElapsedTime(start);
        await stopping;

        // A timer can fire a few milliseconds early.
        Assert.True(open > LingeringClose.Timeout * 0.9, $"the server closed the connection after {open}");

        async Task<bool> IsClosed() => closed.IsCompleted || await Record.ExceptionAsync(Send) is not null;

        Task Send() => connection.WriteAsync(Frame(Ping, 0, 0, new byte[8]), Cancellation).AsTask();
    }
}
