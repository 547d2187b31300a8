using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text;
using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Server.Tests.Connections;

/// <summary>A server under misbehaving clients. It runs in its own process, so that its memory can be measured.</summary>
[Trait(Tier.Name, Tier.Full)]
[Needs(Need.Linux)]
public sealed class OverloadTests
{
    private const int Connections = 2000;
    private const int Samples = 1500;

    // The occasional delay of a busy machine. A lower bound would measure the machine instead of the server.
    private const double NoiseMilliseconds = 250;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Two_thousand_connections_and_a_flood_of_bad_requests_do_not_affect_other_clients()
    {
        await using var server = await TestSupport.Server.Start(Product.Granary, Cancellation, "--engine=memory");
        var kv = new KV.KVClient(server.Channel);
        await kv.PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8("big"), Value = ByteString.CopyFrom(new byte[1 << 20]) },
            cancellationToken: Cancellation);
        await WellBehaved(kv);
        var normal = await WellBehaved(kv);
        var before = ServerMemory.Resident(server);

        var idle = await Task.WhenAll(Enumerable.Range(0, Connections).Select(i => Connect(server, i)));
        using var ending = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var flood = Task.WhenAll(
            Paced(() => Oversized(kv), ending.Token),
            Paced(() => Malformed(server), ending.Token),
            Paced(() => Cancelled(kv), ending.Token),
            Paced(() => LeftInTheMiddle(server), ending.Token));
        var under = await WellBehaved(kv);
        await ending.CancelAsync();
        var badRequests = (await flood).Sum();
        Array.ForEach(idle, client => client.Dispose());

        TestContext.Current.TestOutputHelper!.WriteLine($"median and p99 {normal} ms before, {under} ms beside {badRequests} bad requests; {before >> 20} MiB before");
        Assert.True(badRequests > 100, $"only {badRequests} bad requests were made");
        Assert.True(under.Median < Math.Max(10 * normal.Median, NoiseMilliseconds), $"half of the calls took more than {under.Median} ms, normally {normal.Median} ms");
        Assert.Equal("SERVING", await Health(server));
        using var http = new HttpClient();
        Assert.Equal(HttpStatusCode.OK, (await http.GetAsync(server.Address + "/health", Cancellation)).StatusCode);
        Assert.DoesNotContain("unexpectedly", server.Log, StringComparison.Ordinal);

        // Ordinary requests still work, and the memory that the flood took is released.
        await Eventually.Holds(
            $"its memory is back near {before >> 20} MiB",
            async () =>
            {
                await WellBehaved(kv);
                return ServerMemory.Resident(server) < before + (128 << 20);
            },
            Extended,
            Cancellation);
    }

    /// <summary>Puts and ranges one at a time; returns how long they took, in milliseconds.</summary>
    private static async Task<(double Median, double P99)> WellBehaved(KV.KVClient kv)
    {
        var key = ByteString.CopyFromUtf8("good");
        var latencies = new List<double>();
        for (var i = 0; i < Samples; i++)
        {
            var start = Stopwatch.GetTimestamp();
            if (i % 2 == 0)
            {
                await kv.PutAsync(new PutRequest { Key = key, Value = key }, cancellationToken: Cancellation);
            }
            else
            {
                await kv.RangeAsync(new RangeRequest { Key = key }, cancellationToken: Cancellation);
            }

            latencies.Add(Stopwatch.GetElapsedTime(start).TotalMilliseconds);
        }

        latencies.Sort();
        return (latencies[latencies.Count / 2], latencies[latencies.Count * 99 / 100]);
    }

    /// <summary>
    /// Sends one kind of bad request at a fixed rate, not at the machine's limit, since the server runs there too. Returns the count.
    /// </summary>
    private static async Task<int> Paced(Func<Task> request, CancellationToken ending)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        var count = 0;
        try
        {
            while (await timer.WaitForNextTickAsync(ending))
            {
                await request();
                count++;
            }
        }
        catch (OperationCanceledException)
        {
            // The test has stopped the requests.
        }

        return count;
    }

    private static async Task Oversized(KV.KVClient kv)
    {
        var error = await Assert.ThrowsAsync<RpcException>(async () => await kv.PutAsync(
            new PutRequest { Key = ByteString.CopyFromUtf8("k"), Value = ByteString.CopyFrom(new byte[3 << 20]) },
            cancellationToken: Cancellation));
        Assert.Equal(StatusCode.ResourceExhausted, error.StatusCode);
    }

    private static async Task Cancelled(KV.KVClient kv)
    {
        using var left = new CancellationTokenSource();
        var call = kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("big") }, cancellationToken: left.Token);
        await left.CancelAsync();
        await Assert.ThrowsAsync<RpcException>(async () => await call);
    }

    private static async Task Malformed(TestSupport.Server server)
    {
        using var client = await Connect(server);
        await client.GetStream().WriteAsync(
            Encoding.ASCII.GetBytes(
                $"POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 20\r\nConnection: close\r\n\r\n{{\"key\":[[[[[[[[[[[[[["),
            Cancellation);
        var answer = await new StreamReader(client.GetStream()).ReadLineAsync(Cancellation);
        Assert.Equal("HTTP/1.1 400 Bad Request", answer);
    }

    private static async Task LeftInTheMiddle(TestSupport.Server server)
    {
        using var client = await Connect(server);
        await client.GetStream()
            .WriteAsync("POST /v3/kv/put HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000\r\n\r\n{\"key\":\"AAAA"u8.ToArray(), Cancellation);
    }

    /// <summary>Opens a connection that sends nothing, an unfinished HTTP request, or the HTTP/2 preface.</summary>
    private static async Task<TcpClient> Connect(TestSupport.Server server, int i)
    {
        var client = await Connect(server);
        await client.GetStream().WriteAsync(
            (i % 3) switch
            {
                0 => ReadOnlyMemory<byte>.Empty,
                1 => "GET /health HTTP/1.1\r\nHost: x\r\nX-Slow: "u8.ToArray(),
                _ => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8.ToArray(),
            },
            Cancellation);
        return client;
    }

    private static async Task<TcpClient> Connect(TestSupport.Server server)
    {
        var client = new TcpClient();
        await client.ConnectAsync(IPEndPoint.Parse(server.Endpoint), Cancellation);
        return client;
    }

    private static async Task<string> Health(TestSupport.Server server) =>
        (await new Grpc.Health.V1.Health.HealthClient(server.Channel).CheckAsync(
            new Grpc.Health.V1.HealthCheckRequest(), cancellationToken: Cancellation))
            .Status.ToString().ToUpperInvariant();
}
