using System.Diagnostics;
using System.Net;
using Google.Protobuf;

namespace Granary.Fuzz.Tests;

/// <summary>
/// Clients send one kind of frame as fast as they can. Other clients are still served, and the server's memory stays bounded and returns to
/// near its earlier level.
/// </summary>
[Needs(Need.Linux)]
public sealed class Http2FloodTests : IAsyncDisposable
{
    private const int Connections = 4;
    private const int OrdinaryWindow = 1 << 20;

    // Batches frames, so that the load falls on the server and not on this process's system calls.
    private const int FramesAtOnce = 50;

    // The memory growth allowed during a flood, and after it.
    private const long MaxGrowth = 512 << 20;
    private const long MaxLeft = 160 << 20;

    private static readonly ByteString Large = ByteString.CopyFromUtf8("large");

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(Math.Max(1.25, FuzzRun.Factor / 8.0));

    // Each flood has its own server, so that memory left by one does not count against another.
    private readonly FuzzedServer _server = new();

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _server.DisposeAsync();

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public Task Rapid_reset() => Flood("rapid reset", reads: true, OrdinaryWindow, () =>
    {
        var next = new Streams();
        return () => Many(() =>
        {
            var stream = next.Take();
            return
            [
                .. Http2Frames.Frame(Http2Frames.Headers, Http2Frames.EndHeaders, stream, Http2Frames.CallHeaders("/etcdserverpb.Watch/Watch")),
                .. Http2Frames.Frame(Http2Frames.ResetStream, 0, stream, [0, 0, 0, 8]),
            ];
        });
    });

    [Fact]
    [Trait(Tier.Name, Tier.Native)]
    public Task Headers_that_never_end() => Flood("continuation", reads: true, OrdinaryWindow, () =>
    {
        var isFirst = true;
        var filler = Enumerable.Range(0, 100).SelectMany(i => Http2Frames.Header($"x{i}", "y")).ToArray();
        return () =>
        {
            var type = isFirst ? Http2Frames.Headers : Http2Frames.Continuation;
            isFirst = false;
            return Http2Frames.Frame(type, 0, 1, filler);
        };
    });

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Settings() => Flood("settings", reads: false, OrdinaryWindow, () => () => Many(() => Http2Frames.Frame(Http2Frames.Settings, 0, 0, [0, 3, 0, 0, 1, 0])));

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Pings() => Flood("ping", reads: false, OrdinaryWindow, () => () => Many(() => Http2Frames.Frame(Http2Frames.Ping, 0, 0, new byte[8])));

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Data_that_is_empty() => Flood("empty data", reads: true, OrdinaryWindow, () =>
    {
        var isFirst = true;
        return () =>
        {
            var opening = isFirst ? Http2Frames.Frame(Http2Frames.Headers, Http2Frames.EndHeaders, 1, Http2Frames.CallHeaders("/etcdserverpb.Watch/Watch")) : [];
            isFirst = false;
            return [.. opening, .. Many(() => Http2Frames.Frame(Http2Frames.Data, 0, 1, []))];
        };
    });

    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Header_table_churn() => Flood("header table churn", reads: true, OrdinaryWindow, () =>
    {
        var next = new Streams();
        return () =>
        {
            var stream = next.Take();
            byte[] headers =
            [
                .. Http2Frames.CallHeaders("/etcdserverpb.Maintenance/Status"),
                .. Enumerable.Range(0, 100).SelectMany(i => Http2Frames.Header($"x{stream}-{i}", new string('v', 50), kept: true)),
            ];
            return Http2Frames.Frame(Http2Frames.Headers, Http2Frames.EndHeaders | Http2Frames.EndStream, stream, headers);
        };
    });

    /// <summary>Each single byte repeats a 4,000-byte header, as often as a request allows, and the calls stay open.</summary>
    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Headers_that_are_repeated() => Flood("repeated headers", reads: true, OrdinaryWindow, () =>
    {
        var next = new Streams();
        var isFirst = true;
        return () =>
        {
            var large = isFirst ? Http2Frames.Header("x", new string('v', 4000), kept: true) : [Http2Frames.NewestOfTable];
            isFirst = false;
            byte[] headers = [.. Http2Frames.CallHeaders("/etcdserverpb.Watch/Watch"), .. large, .. Enumerable.Repeat(Http2Frames.NewestOfTable, 30)];
            return Http2Frames.Frame(Http2Frames.Headers, Http2Frames.EndHeaders, next.Take(), headers);
        };
    });

    /// <summary>
    /// A client that accepts no response data makes the server hold one response for each call that a connection may have.
    /// </summary>
    [Fact]
    [Trait(Tier.Name, Tier.Full)]
    public Task Responses_that_exhaust_the_flow_control_window()
    {
        var request = new RangeRequest { Key = Large }.ToByteArray();
        byte[] message = [0, 0, 0, 0, (byte)request.Length, .. request];
        return Flood(
            "zero window",
            reads: true,
            window: 0,
            () =>
            {
                var next = new Streams();
                return () =>
                {
                    var stream = next.Take();
                    return
                    [
                        .. Http2Frames.Frame(Http2Frames.Headers, Http2Frames.EndHeaders, stream, Http2Frames.CallHeaders("/etcdserverpb.KV/Range")),
                        .. Http2Frames.Frame(Http2Frames.Data, Http2Frames.EndStream, stream, message),
                    ];
                };
            },
            "--max-concurrent-streams=200");
    }

    /// <param name="what">The name of the flood.</param>
    /// <param name="reads">Whether the clients read what the server sends.</param>
    /// <param name="window">The flow-control window for the server's data on each stream.</param>
    /// <param name="connection">Creates a connection's generator of the bytes to send next.</param>
    /// <param name="flags">The server's flags.</param>
    private async Task Flood(string what, bool reads, int window, Func<Func<byte[]>> connection, params string[] flags)
    {
        await _server.Start(flags);
        await new KV.KVClient(_server.Server.Channel)
            .PutAsync(new PutRequest { Key = Large, Value = ByteString.CopyFrom(new byte[100_000]) }, cancellationToken: Cancellation);
        await _server.MustBeWell();
        ServerMemory.ForgetPeak(_server.Server);
        var before = ServerMemory.Resident(_server.Server);
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        ending.CancelAfter(Duration);

        // While the server keeps up, a flood's writes complete synchronously, and it would not return to this method before the time is up.
        var floods = Enumerable.Range(0, Connections)
            .Select(_ => Task.Run(() => Attack(reads, window, connection, ending.Token), Cancellation)).ToArray();
        var (asked, slowest) = (0, TimeSpan.Zero);
        while (!ending.IsCancellationRequested)
        {
            var start = Stopwatch.GetTimestamp();
            await _server.MustBeWell();
            var took = Stopwatch.GetElapsedTime(start);
            (asked, slowest) = (asked + 1, took > slowest ? took : slowest);
        }

        var sent = (await Task.WhenAll(floods)).Sum();
        var growth = ServerMemory.Peak(_server.Server) - before;
        TestContext.Current.TestOutputHelper!.WriteLine(
            $"{what}: {sent} writes, {asked} rounds of ordinary calls beside them, the slowest {slowest.TotalMilliseconds:F0} ms; {before >> 20} MiB before, {growth >> 20} more at the peak");
        Assert.True(sent > 0, "nothing was sent");
        Assert.True(asked > 0, "nobody else was served");
        Assert.True(growth < MaxGrowth, $"the server took {growth >> 20} MiB more");
        await Eventually.Holds(
            $"its memory is back near {before >> 20} MiB",
            () => Task.FromResult(ServerMemory.Resident(_server.Server) < before + MaxLeft),
            Generous,
            Cancellation);
        await _server.MustBeWell();
    }

    // Reconnects whenever the server closes the connection.
    private async Task<long> Attack(bool reads, int window, Func<Func<byte[]>> connection, CancellationToken ending)
    {
        var sent = 0L;
        while (!ending.IsCancellationRequested)
        {
            try
            {
                using var client = await RawConnection.Connect(IPEndPoint.Parse(_server.Server.Endpoint), ending);
                var reading = reads ? client.ReadToEnd(ending) : Task.CompletedTask;
                sent += await client.Flood(Http2Frames.Beginning(window), connection(), ending);
                client.Dispose();
                await reading;
            }
            catch (Exception exception) when (exception is IOException or InvalidOperationException or OperationCanceledException or System.Net.Sockets.SocketException)
            {
                // The connection was closed immediately, or the time is up.
            }
        }

        return sent;
    }

    private static byte[] Many(Func<byte[]> frame) => [.. Enumerable.Range(0, FramesAtOnce).SelectMany(_ => frame())];

    /// <summary>The sequence of stream IDs that a client may open on a connection.</summary>
    private sealed class Streams
    {
        private int _next = 1;

        public int Take()
        {
            var stream = _next;
            _next += 2;
            return stream;
        }
    }
}
