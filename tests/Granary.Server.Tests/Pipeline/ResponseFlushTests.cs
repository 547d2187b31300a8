using System.Buffers;
using System.IO.Pipelines;
using Granary.Gateway;
using Granary.Grains.KeyRanges;
using Granary.Hosting.GrpcTransport;
using Granary.Replication.Engines;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.Pipeline;

public sealed class ResponseFlushTests
{
    private const int BodyBytes = 8 << 20;

    [Fact]
    public async Task A_client_that_keeps_up_gets_a_large_response_in_few_bounded_flushes()
    {
        var flushes = await Send(TimeSpan.FromMilliseconds(10));
        Assert.InRange(flushes.Count, 1, 7);
        Assert.InRange(flushes[0], 1, 320 << 10);
        Assert.InRange(flushes.Max(), 1, 2 << 20);
    }

    [Fact]
    public async Task A_slow_client_gets_only_small_flushes() => Assert.InRange((await Send(TimeSpan.FromSeconds(2))).Max(), 1, 320 << 10);

    [Fact]
    public async Task The_gateway_sends_a_large_response_in_few_bounded_flushes()
    {
        var content = NewContent();
        using var client = new ClientStream(static () => { });
        var http = new DefaultHttpContext { Response = { Body = client } };

        await new HttpResponder(http).Write(content);

        Assert.True(content.AsSpan().SequenceEqual(client.ToArray()));
        Assert.InRange(client.Flushes.Count, 1, BodyBytes / LargeResponses.BufferBytes);
        Assert.InRange(client.Flushes.Max(), 1, 2 << 20);
    }

    [Fact]
    public async Task A_client_that_does_not_read_loses_its_call_before_a_waiting_response_times_out()
    {
        var cancellation = TestContext.Current.CancellationToken;
        var budget = new ResponseBudget(BodyBytes, maxReading: 1);
        using var held = new ResponseReservation(budget);
        using var waiting = new ResponseReservation(budget);
        held.Reserve(BodyBytes);
        Assert.False(waiting.Take(cancellation).IsCompleted);
        await using var services = new ServiceCollection().AddSingleton(budget).BuildServiceProvider();
        var time = new FakeTimeProvider();
        var sending = LargeResponses.Write([NewContent()], new Pipe().Writer, new DefaultHttpContext { RequestServices = services }, time);

        var shortestTimeout = new ClusterTimes { ElectionTimeout = TimeSpan.Zero }.ClientRequestTimeout;
        time.Advance(shortestTimeout - TimeSpan.FromSeconds(1));

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => sending.WaitAsync(Generous, cancellation));
    }

    private static byte[] NewContent()
    {
        var content = new byte[BodyBytes];
        new Random(1).NextBytes(content);
        return content;
    }

    // Returns the size of each flush.
    private static async Task<List<long>> Send(TimeSpan timePerFlush)
    {
        var content = NewContent();
        var time = new FakeTimeProvider();
        using var client = new ClientStream(() => time.Advance(timePerFlush));
        using var reservation = new ResponseReservation(new ResponseBudget(BodyBytes, maxReading: 1));
        var body = new BufferedResponseBody(new StreamResponseBodyFeature(client), reservation, time);
        body.Writer.Write(content);

        await body.Send(new DefaultHttpContext());

        Assert.True(content.AsSpan().SequenceEqual(client.ToArray()));
        return client.Flushes;
    }

    private sealed class ClientStream(Action onFlush) : MemoryStream
    {
        public List<long> Flushes { get; } = [];

        public override void Flush()
        {
            Flushes.Add(Length - Flushes.Sum());
            onFlush();
        }
    }
}
