using System.Buffers;
using Granary.Gateway;
using Granary.Grains.KeyRanges;
using Granary.Grains.Responses;
using Granary.Hosting.GrpcTransport;
using Microsoft.AspNetCore.Http;

namespace Granary.Server.Tests.Pipeline;

public sealed class ResponseFlushTests
{
    private const int BodyBytes = 8 << 20;

    [Theory]
    [InlineData(1, 1 << 20)]
    [InlineData(1000, 64 << 10)]
    public async Task Senders_share_the_memory_of_flushes_and_release_what_they_have_sent(int senders, int flushBytes)
    {
        var content = NewContent();
        var budget = new ResponseBudget(BodyBytes, maxReading: 1);
        var flushes = new FlushBudget(BodyBytes);
        Enumerable.Range(0, senders).ToList().ForEach(_ => flushes.StartSending());
        List<long> reserved = [];
        using var client = new ClientStream(() => reserved.Add(budget.Bytes));
        using var reservation = new ResponseReservation(budget, copies: 1);
        reservation.Reserve(BodyBytes);
        var body = new BufferedResponseBody(new StreamResponseBodyFeature(client), reservation, budget.Chunks);
        body.Writer.Write(content);
        var http = new DefaultHttpContext();
        http.Features.Set(flushes);

        await body.Send(http);

        Assert.True(content.AsSpan().SequenceEqual(client.ToArray()));
        Assert.InRange(client.Flushes.Max(), flushBytes, flushBytes + (64 << 10));
        Assert.InRange(reserved[reserved.Count / 2], BodyBytes / 4, 3 * BodyBytes / 4);
    }

    [Fact]
    public async Task The_gateway_sends_a_large_response_in_few_bounded_flushes()
    {
        var content = NewContent();
        using var client = new ClientStream(static () => { });
        var http = new DefaultHttpContext { Response = { Body = client } };

        await new HttpResponder(http).Write(content);

        Assert.True(content.AsSpan().SequenceEqual(client.ToArray()));
        Assert.InRange(client.Flushes.Count(static bytes => bytes > 0), 1, BodyBytes / ResponseSender.BufferBytes);
        Assert.InRange(client.Flushes.Max(), 1, 2 << 20);
    }

    private static byte[] NewContent()
    {
        var content = new byte[BodyBytes];
        new Random(1).NextBytes(content);
        return content;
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
