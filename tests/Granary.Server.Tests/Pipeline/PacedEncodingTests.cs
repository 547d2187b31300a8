using System.Buffers;
using CsCheck;
using Google.Protobuf;
using Granary.Gateway;
using Granary.Gateway.PlainKeys;
using Granary.Hosting.GrpcTransport;
using Granary.Protos;
using Granary.Protos.Concurrency;

namespace Granary.Server.Tests.Pipeline;

/// <summary>A message that is encoded in chunks has the same bytes as one that is encoded as a whole, and no chunk is large.</summary>
public sealed class PacedEncodingTests
{
    // JSON writes a control character as six bytes.
    private const int MaxChunkBytes = 7 * PacedWriter.ChunkBytes;

    // The text has escapes, and characters of every length that the end of a chunk can split.
    private static readonly Gen<ByteString> Contents = Gen.Select(
        Gen.OneOf(0, 1, PacedWriter.ChunkBytes, 200_000),
        Gen.Int[0, 12],
        Gen.Bool,
        static (length, extra, isText) => isText
            ? Bytes(new string('a', extra) + string.Concat(Enumerable.Repeat("\u00e9\"\u20ac\n\ud83d\ude00", length / 11)))
            : ByteString.CopyFrom([.. Enumerable.Range(extra, length + extra).Select(static number => (byte)(number * 7))]));

    private static readonly Gen<KeyValue> KeyValues = Gen.Select(
        Contents,
        Contents,
        Gen.Long[0, 2],
        Gen.Long,
        static (key, value, version, id) => new KeyValue { Key = key, Value = value, Version = version, ModRevision = 7, Lease = id });

    private static readonly Gen<IMessage> Responses = KeyValues.Array[2].SelectMany(static two => Gen.OneOf<IMessage>(
        new WatchResponse
        {
            Header = new ResponseHeader(),
            WatchId = -1,
            Fragment = true,
            CancelReason = "<reason>",
            Events = { new Event { Kv = two[0] }, new Event { Type = Event.Types.EventType.Delete, Kv = two[1], PrevKv = two[0] } },
        },
        new WatchResponse { Events = { Enumerable.Repeat(new Event { Kv = new KeyValue { Key = Bytes("small"), Lease = -1 } }, 8000) } },
        new RangeStreamResponse { RangeResponse = new RangeResponse { Kvs = { two }, More = true, Count = 2 } },
        new SnapshotResponse { RemainingBytes = ulong.MaxValue, Blob = two[0].Value, Version = "3.6.0" },
        new LeaderResponse { Kv = two[0] }));

    [Fact]
    public Task A_gRPC_message_is_the_same() => Responses.Seeded().SampleAsync(static response =>
    {
        var whole = new ArrayBufferWriter<byte>();
        GrpcFrames.Write(whole, response);
        return MustEncodeTo(whole.WrittenMemory, target => PacedMessages.Write(target, response));
    });

    [Fact]
    public Task A_JSON_result_is_the_same() => Responses.Seeded().SampleAsync(
        static response => MustEncodeTo(JsonResult.Of(response), target => JsonResult.Write(target, response)));

    [Fact]
    public Task The_data_of_a_server_sent_event_is_the_same() => KeyValues.Seeded().SampleAsync(static keyValue => MustEncodeTo(
        KeyResponses.Json(writer => KeyResponses.WriteKeyValue(writer, keyValue)), target => KeyResponses.WriteLine(target, keyValue)));

    private static async Task MustEncodeTo(ReadOnlyMemory<byte> expected, Func<PacedWriter, ValueTask> encode)
    {
        var (chunk, sent) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());
        await encode(new PacedWriter(chunk, sendBytes: 1000, Send));
        await Send();
        Assert.True(expected.Span.SequenceEqual(sent.WrittenSpan));
        Assert.Equal(expected.Length, await PacedWriter.Measure(encode));

        ValueTask Send()
        {
            Assert.InRange(chunk.WrittenCount, 0, MaxChunkBytes);
            sent.Write(chunk.WrittenSpan);
            chunk.Clear();
            return default;
        }
    }
}
