using System.Buffers;
using System.Threading.Channels;
using Google.Protobuf;
using Granary.Gateway;
using Granary.Grains.KeyRanges;
using Granary.Grains.Responses;
using Granary.Hosting.GrpcTransport;
using Granary.Protos;
using Grpc.Core;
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

    [Fact]
    public async Task A_gRPC_stream_passes_on_no_response_before_its_flush()
    {
        var library = new RecordedResponses();
        var stream = new GrpcStreams(requests: null, library, call: null!);

        await stream.Write(new WatchResponse { WatchId = 1 }, flush: false, CancellationToken.None);
        await stream.Write(new WatchResponse { WatchId = 2 }, flush: false, CancellationToken.None);
        Assert.Empty(library.Writes);

        await stream.Write(new WatchResponse { WatchId = 3 }, flush: true, CancellationToken.None);
        await stream.Write(new WatchResponse { WatchId = 4 }, flush: true, CancellationToken.None);
        Assert.Equal([(1, false), (2, false), (3, true), (4, true)], library.Writes);
    }

    [Fact]
    public async Task An_encoder_sends_its_bytes_only_when_it_has_to_wait_for_an_item()
    {
        var items = Channel.CreateUnbounded<byte>();
        var unsent = new ArrayBufferWriter<byte>();
        List<byte[]> sent = [];
        var target = new PacedWriter(unsent, sendBytes: 1000, () =>
        {
            sent.Add(unsent.WrittenSpan.ToArray());
            unsent.Clear();
            return default;
        });
        items.Writer.TryWrite(1);
        items.Writer.TryWrite(2);

        var encoding = Encode();

        Assert.Equal([1, 2], Assert.Single(sent));
        items.Writer.TryWrite(3);
        items.Writer.Complete();
        await encoding;
        Assert.Equal([1, 2, 3], sent.SelectMany(static bytes => bytes).Concat(unsent.WrittenSpan.ToArray()));

        async Task Encode()
        {
            await foreach (var item in target.SendBeforeWaits(items.Reader.ReadAllAsync(TestContext.Current.CancellationToken)))
            {
                target.Write([item]);
            }
        }
    }

    private static byte[] NewContent()
    {
        var content = new byte[BodyBytes];
        new Random(1).NextBytes(content);
        return content;
    }

    private sealed class RecordedResponses : IServerStreamWriter<IMessage>
    {
        public List<(long WatchId, bool IsFlushed)> Writes { get; } = [];

        public WriteOptions? WriteOptions { get; set; }

        public Task WriteAsync(IMessage message)
        {
            Writes.Add((((WatchResponse)message).WatchId, !WriteOptions!.Flags.HasFlag(WriteFlags.BufferHint)));
            return Task.CompletedTask;
        }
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
