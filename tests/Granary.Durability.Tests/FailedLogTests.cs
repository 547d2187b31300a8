using Google.Protobuf;
using Grpc.Core;

namespace Granary.Durability.Tests;

/// <summary>
/// A server that can no longer write fails its callers, logs the cause, and exits with a dedicated code so that it is restarted.
/// </summary>
public sealed class FailedLogTests
{
    private const int ExitCode = 74;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    [Needs(Need.Strace)]
    public async Task A_failing_fdatasync_ends_the_server_and_nothing_that_was_acknowledged_is_lost()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        var written = await Put(server, "before");
        var health = LastHealth(server);

        // strace slows every system call down, so it detaches as soon as the log has failed.
        await using (await FailingFlush.Begin(server, Cancellation))
        {
            await FailsAtLast(server);
        }

        await MustEnd(server, health, "Input/output error");
        await server.StartAgain(Cancellation);
        Assert.True(await Get(server, "before") >= written);
    }

    // etcd with a single member once responded before it had flushed its log. SIGKILL cannot reveal that, because the page cache survives it.
    // A flush that fails does: a server that skips the flush, or responds before it returns, acknowledges this put.
    [Fact]
    [Needs(Need.Strace)]
    public async Task Pitfall_14370_nothing_is_acknowledged_or_sent_to_a_watcher_before_it_is_durable()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        using var watch = new Watch.WatchClient(server.Channel).Watch(cancellationToken: Cancellation);
        await watch.RequestStream.WriteAsync(
            new WatchRequest { CreateRequest = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("key") } }, Cancellation);
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation) && watch.ResponseStream.Current.Created);
        var durable = await Put(server, "key");
        Assert.True(await watch.ResponseStream.MoveNext(Cancellation));
        Assert.Equal(durable, Assert.Single(watch.ResponseStream.Current.Events).Kv.ModRevision);

        await using (await FailingFlush.Begin(server, Cancellation))
        {
            Assert.Equal(StatusCode.Unavailable, (await Assert.ThrowsAsync<RpcException>(() => Put(server, "key"))).StatusCode);
        }

        // The next thing on the stream is its end, when the server exits.
        await Assert.ThrowsAsync<RpcException>(() => watch.ResponseStream.MoveNext(Cancellation));
        Assert.Equal(ExitCode, await server.Ended("its log failed", Cancellation));
    }

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public async Task A_log_file_that_is_cut_while_it_is_written_ends_the_server_and_nothing_that_was_acknowledged_is_lost()
    {
        await using var server = await Server.Start(Product.Granary, Cancellation);
        var written = await Put(server, "before");
        var segments = Directory.GetFiles(Path.Combine(server.DataDirectory, "log"), "*.segment");
        var length = new FileInfo(segments[0]).Length;
        Array.ForEach(segments, segment => SetLength(segment, 1 << 20));
        var health = LastHealth(server);
        await FailsAtLast(server);
        await MustEnd(server, health, "was truncated");

        // Truncating the file may have removed records, so the server refuses to start.
        var refused = await server.StartExpectingRefusal(Cancellation);
        Assert.Contains("The log is damaged", refused.Said, StringComparison.Ordinal);
        Array.ForEach(segments, segment => SetLength(segment, length));
        await server.StartAgain(Cancellation);
        Assert.Equal(written, await Get(server, "before"));
    }

    /// <summary>The server's last health response. It remains available briefly before the server exits.</summary>
    private static async Task<string> LastHealth(Server server)
    {
        var last = "";
        await Eventually.Holds(
            "the server has ended",
            async () =>
            {
                try
                {
                    last = await PlainHttp.Get(server.Address + "/health", Cancellation);
                }
                catch (HttpRequestException)
                {
                    // The server is exiting.
                }

                return !server.IsRunning;
            },
            TimeSpan.FromSeconds(180),
            Cancellation);
        return last;
    }

    private static async Task MustEnd(Server server, Task<string> health, string cause)
    {
        Assert.Equal(ExitCode, await server.Ended("its log failed", Cancellation));
        Assert.Contains("RAFT NO LEADER", await health, StringComparison.Ordinal);
        var line = server.Log.Split('\n').Single(line => line.StartsWith("granary: ", StringComparison.Ordinal));
        Assert.Contains("writes are no longer possible", line, StringComparison.Ordinal);
        Assert.Contains(cause, line, StringComparison.Ordinal);
    }

    private static async Task FailsAtLast(Server server)
    {
        Status status = default;
        await Eventually.Holds(
            "a put fails",
            async () =>
            {
                try
                {
                    await Put(server, "later");
                    return false;
                }
                catch (RpcException exception)
                {
                    status = exception.Status;
                    return true;
                }
            },
            TimeSpan.FromSeconds(60),
            Cancellation);
        Assert.Equal((StatusCode.Unavailable, "etcdserver: request timed out"), (status.StatusCode, status.Detail));
    }

    private static void SetLength(string path, long length)
    {
        using var file = File.Open(path, FileMode.Open, FileAccess.Write, FileShare.ReadWrite);
        file.SetLength(length);
    }

    private static async Task<long> Put(Server server, string key) =>
        (await new KV.KVClient(server.Channel).PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8(key) }, cancellationToken: Cancellation)).Header.Revision;

    private static async Task<long> Get(Server server, string key) =>
        (await new KV.KVClient(server.Channel).RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8(key) }, cancellationToken: Cancellation)).Kvs.Single().ModRevision;
}
