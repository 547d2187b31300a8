using System.Buffers;
using System.Diagnostics.Tracing;
using System.Net;
using System.Net.Http.Headers;
using Google.Protobuf;
using Granary.Api.Metrics;
using Granary.Hosting.GrpcTransport;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Server.Tests.Pipeline;

/// <summary>
/// Put, Range and Txn have two paths through the server: the lean path and the gRPC library. The same calls take each path to a fresh
/// server, and the complete responses are compared. A call that specifies an encoding takes the library's path.
/// </summary>
[Collection(AloneInProcess.Name)]
public sealed class LeanPathTests
{
    private static readonly ByteString Key = ByteString.CopyFromUtf8("k");
    private static readonly byte[] Put = Frame(new PutRequest { Key = Key, Value = Key, PrevKv = true });
    private static readonly RangeRequest Everything = new() { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) };

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Ordinary_calls_bypass_the_library_and_get_the_same_responses()
    {
        var large = Enumerable.Range(0, 40).Select(static i => new PutRequest { Key = ByteString.CopyFrom((byte)i, 1), Value = ByteString.CopyFrom(new byte[60_000]) });
        var txn = new TxnRequest { Success = { new RequestOp { RequestPut = new PutRequest { Key = Key } }, new RequestOp { RequestRange = Everything } } };
        Call[] calls =
        [
            new("Put", Put),
            new("Put", Put) { Timeout = "60S" },
            new("Put", Put[..2], Put[2..7], Put[7..]),
            new("Range", Frame(Everything)),
            new("Txn", Frame(txn)),
            new("Txn", Frame(new TxnRequest())),
            .. large.Select(static put => new Call("Put", Frame(put))),
            new("Range", Frame(Everything)) { Timeout = "1H" },
            new("Txn", Frame(txn)),
            new("Put", Frame(new PutRequest())),
            new("Put", Frame(new PutRequest { Key = Key, Lease = 7 })),
            new("Range", Frame(new RangeRequest { Key = Key, Revision = 1000 })),
        ];

        var (answers, ofLibrary) = await SameBothWays(calls);
        Assert.Equal(0, ofLibrary);
        Assert.Equal([.. calls[..^3].Select(static _ => StatusCode.OK), StatusCode.InvalidArgument, StatusCode.NotFound, StatusCode.OutOfRange], answers.Select(static answer => answer.Code));
    }

    [Fact]
    public async Task All_other_calls_are_left_to_the_library_with_nothing_missing()
    {
        var large = Frame(new PutRequest { Key = Key, Value = ByteString.CopyFrom(new byte[1 << 20]) });
        (Call Call, StatusCode Code)[] cases =
        [
            (new("Put", large[..3], large[3..]), StatusCode.OK),
            (new("Put", Put) { Timeout = "99999999H" }, StatusCode.OK),
            (new("Put", Put) { Timeout = "soon" }, StatusCode.OK),
            (new("Put"), StatusCode.Internal),
            (new("Put", Put[..3]), StatusCode.Internal),
            (new("Put", Put[..^1]), StatusCode.Internal),
            (new("Put", Put, Put), StatusCode.Internal),
            (new("Put", [1, .. Put[1..]]), StatusCode.Internal),
            (new("Range", [0, 0, 0, 0, 1, 0xff]), StatusCode.Internal),
            (new("Txn", [0, 0, 0, 0, 7, 0x0a, 0xff, 0xff, 0xff, 0xff, 0x07, 0x08]), StatusCode.Internal),
            (new("Put", [0, 0x7f], [0, 0, 0]) { StaysOpen = true }, StatusCode.ResourceExhausted),
        ];

        var (answers, ofLibrary) = await SameBothWays([.. cases.Select(static one => one.Call)], differsInWords: cases[7].Call);
        Assert.Equal(cases.Length, ofLibrary);
        Assert.Equal(cases.Select(static one => one.Code), answers.Select(static answer => answer.Code));
    }

    [Fact]
    public async Task Randomly_mutated_messages_get_the_same_responses()
    {
        var seed = Seeds.Next();
        var random = new Random(seed);
        var txn = new TxnRequest
        {
            Compare = { new Compare { Key = Key, Version = 1 } },
            Success = { new RequestOp { RequestRange = Everything } },
            Failure = { new RequestOp { RequestPut = new PutRequest { Key = Key } } },
        };
        (string Method, byte[] Body)[] good = [("Put", Put), ("Range", Frame(Everything)), ("Txn", Frame(txn))];
        var calls = random.GetItems(good, 600).Select(call =>
        {
            // Skips the compression flag, whose error depends on the specified encoding.
            var body = call.Body.ToArray();
            body[random.Next(1, body.Length)] ^= (byte)(1 << random.Next(8));
            return new Call(call.Method, body);
        }).ToArray();

        Assert.InRange((await SameBothWays(calls)).OfLibrary, 1, calls.Length - 1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_server_ends_a_call_at_its_deadline_and_does_not_write_it(bool byLibrary)
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var counters = new Counters(server);
        using var http = Channels.RawHttp2(server.Address);
        var latch = server.Latches.Open(TimeSpan.FromMinutes(5));
        await server.Writer().Latch(latch, Cancellation);

        // This client has no timer of its own. On a busy machine the deadline may pass before the put waits, and the call is then repeated.
        var calls = 0;
        await Eventually.Holds(
            "a put has left the queue at its deadline",
            async () =>
            {
                calls++;
                var answer = await Send(http, new Call("Put", Put) { Timeout = "200m" }, byLibrary);
                Assert.Equal((StatusCode.DeadlineExceeded, "Deadline Exceeded"), (answer.Code, answer.Message));
                return counters["granary.writes.cancelled"] > 0;
            },
            Generous,
            Cancellation);

        var puts = server.Services.GetRequiredService<RpcMetrics>().Find("/etcdserverpb.KV/Put")!;
        await Eventually.Holds(
            "the calls are counted by their status",
            () => Task.FromResult(puts.Handled(StatusCode.DeadlineExceeded) == calls),
            Generous,
            Cancellation);
        await server.Writer().Release(latch);
        Assert.Equal(2, (await server.Kv.PutAsync(new PutRequest { Key = Key }, cancellationToken: Cancellation)).Header.Revision);
    }

    [Fact]
    public async Task A_request_that_is_never_complete_ends_at_its_deadline()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var http = Channels.RawHttp2(server.Address);
        var answer = await Send(http, new Call("Put", Put[..7]) { Timeout = "50000u", StaysOpen = true }, byLibrary: false);
        Assert.Equal(StatusCode.DeadlineExceeded, answer.Code);
    }

    [Fact]
    public async Task A_status_is_encoded_no_more_than_grpc_asks_for()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        using var http = Channels.RawHttp2(server.Address);
        Assert.Equal("unknown method a:%C3%A9 for service etcdserverpb.KV", (await Send(http, new Call("a:é", Put), byLibrary: false)).Message);
    }

    private static byte[] Frame(IMessage message)
    {
        var body = new ArrayBufferWriter<byte>();
        GrpcFrames.Write(body, message);
        return body.WrittenSpan.ToArray();
    }

    /// <returns>Returns the responses, and the number of calls that fell back to the library without being directed there.</returns>
    private static async Task<(List<Answer> Answers, int OfLibrary)> SameBothWays(Call[] calls, Call? differsInWords = null)
    {
        var (expected, forced) = await Run(calls, byLibrary: true);
        var (answers, ofLibrary) = await Run(calls, byLibrary: false);
        Assert.Equal(calls.Length, forced);
        for (var i = 0; i < calls.Length; i++)
        {
            Assert.Equal(ReferenceEquals(calls[i], differsInWords) ? expected[i] with { Message = answers[i].Message } : expected[i], answers[i]);
        }

        return (answers, ofLibrary);
    }

    private static async Task<(List<Answer> Answers, int OfLibrary)> Run(Call[] calls, bool byLibrary)
    {
        await using var server = await InProcessServer.Start(Cancellation, static options => options with { LogLevel = LogLevel.None });
        using var http = Channels.RawHttp2(server.Address);
        using var library = new LibraryCalls();
        var answers = new List<Answer>();
        foreach (var call in calls)
        {
            answers.Add(await Send(http, call, byLibrary));
        }

        return (answers, library.Count);
    }

    private static async Task<Answer> Send(HttpClient http, Call call, bool byLibrary)
    {
        using var body = new Body(call);
        using var request = new HttpRequestMessage(HttpMethod.Post, $"/etcdserverpb.KV/{call.Method}")
        {
            Version = http.DefaultRequestVersion,
            VersionPolicy = http.DefaultVersionPolicy,
            Content = body,
        };
        request.Headers.Add("grpc-encoding", byLibrary ? ["identity"] : Array.Empty<string>());
        request.Headers.Add("grpc-timeout", call.Timeout is null ? [] : new[] { call.Timeout });
        using var response = await http.SendAsync(request, Cancellation);
        var bytes = new ReadOnlySequence<byte>(await response.Content.ReadAsByteArrayAsync(Cancellation));
        var type = KV.Descriptor.FindMethodByName(call.Method)?.OutputType;
        var message = type is null ? null : GrpcFrames.Read(ref bytes, type.Parser);
        Assert.True(bytes.IsEmpty);
        if (message is not null)
        {
            // Each server has its own IDs.
            var header = (ResponseHeader)type!.Fields["header"].Accessor.GetValue(message);
            (header.ClusterId, header.MemberId) = (0, 0);
        }

        var told = response.Headers.Concat(response.TrailingHeaders).ToDictionary(static header => header.Key, static header => header.Value.Single());
        return new Answer(
            Enum.Parse<StatusCode>(told["grpc-status"]),
            told.GetValueOrDefault("grpc-message"),
            $"{response.StatusCode}; {Names(response.Headers)}; {response.Content.Headers.ContentType}; {Names(response.TrailingHeaders)}",
            message);

        static string Names(HttpHeaders headers) => string.Join(' ', headers.Select(static header => header.Key).Order(StringComparer.Ordinal));
    }

    private sealed record Call(string Method, params byte[][] Chunks)
    {
        public string? Timeout { get; init; }

        /// <summary>Whether the client leaves its request stream open.</summary>
        public bool StaysOpen { get; init; }
    }

    private sealed record Answer(StatusCode Code, string? Message, string Headers, IMessage? Response);

    /// <summary>Sends each chunk separately.</summary>
    private sealed class Body : HttpContent
    {
        private readonly TaskCompletionSource _disposed = new();
        private readonly Call _call;

        public Body(Call call) => (_call, Headers.ContentType) = (call, new MediaTypeHeaderValue("application/grpc"));

        protected override async Task SerializeToStreamAsync(Stream stream, TransportContext? context)
        {
            foreach (var piece in _call.Chunks)
            {
                await stream.WriteAsync(piece, Cancellation);
                await stream.FlushAsync(Cancellation);
            }

            await (_call.StaysOpen ? _disposed.Task : Task.CompletedTask);
        }

        protected override bool TryComputeLength(out long length)
        {
            length = 0;
            return false;
        }

        protected override void Dispose(bool disposing)
        {
            _disposed.TrySetResult();
            base.Dispose(disposing);
        }
    }

    /// <summary>Counts the calls that the gRPC library starts in this process.</summary>
    private sealed class LibraryCalls : EventListener
    {
        private int _count;

        public int Count => Volatile.Read(ref _count);

        protected override void OnEventSourceCreated(EventSource eventSource)
        {
            if (eventSource.Name == "Grpc.AspNetCore.Server")
            {
                EnableEvents(eventSource, EventLevel.Verbose);
            }
        }

        protected override void OnEventWritten(EventWrittenEventArgs eventData) => Interlocked.Add(ref _count, eventData.EventName == "CallStart" ? 1 : 0);
    }
}
