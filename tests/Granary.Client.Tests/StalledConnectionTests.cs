using System.Net;
using System.Net.Sockets;
using Granary.TestSupport;

namespace Granary.Client.Tests;

/// <summary>An established connection whose send buffer is full, as after a network partition during large writes.</summary>
[Needs(Need.Etcd)]
public sealed class StalledConnectionTests
{
    // SETTINGS and WINDOW_UPDATE frames with windows of 1 GiB, so that the socket blocks the client before flow control does.
    private static readonly byte[] Handshake = [0, 0, 6, 4, 0, 0, 0, 0, 0, 0, 4, 64, 0, 0, 0, 0, 0, 4, 8, 0, 0, 0, 0, 0, 64, 0, 0, 0];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_new_watch_leaves_the_connection()
    {
        await using var server = await TestSupport.Server.Start(Product.Etcd, Cancellation);
        using var stalled = new TcpListener(IPAddress.Loopback, 0);
        stalled.Server.ReceiveBufferSize = 1 << 16;
        stalled.Start();
        await using var client = new GranaryClient(new GranaryClientOptions
        {
            Endpoints = { $"http://{stalled.LocalEndpoint}", server.Address },
            ConnectTimeout = TimeSpan.FromSeconds(30),
            CallTimeout = TimeSpan.FromMinutes(1),
        });
        var value = new string('v', 1 << 20);
        List<Task> puts = [Put(), Put()];
        using var connection = await stalled.AcceptSocketAsync(Cancellation);
        stalled.Stop();
        await connection.SendAsync(Handshake, Cancellation);

        // Calls alternate between the endpoints.
        while (puts.Count < 20)
        {
            puts.AddRange(Put(), Put());
            await Task.WhenAny(puts[^2..]);
        }

        Assert.All(await Task.WhenAll(Watch(), Watch()).WaitAsync(TimeSpan.FromSeconds(50), Cancellation), Assert.True);

        // The stalled server has received a part of the first requests, so they must not be retried.
        var failed = await Assert.ThrowsAsync<GranaryException>(() => Task.WhenAll(puts));
        Assert.True(failed.MayHaveHappened);

        Task Put() => client.PutAsync("key", value, cancellationToken: Cancellation);

        async Task<bool> Watch() =>
            await client.WatchAsync(KeyRange.Prefix("key"), new WatchOptions { StartRevision = 1 }, Cancellation).AnyAsync(Cancellation);
    }
}
