using System.IO.Pipelines;
using System.Text;
using CsCheck;
using Google.Protobuf;
using Google.Protobuf.Reflection;
using Granary.Api.Pipeline;
using Granary.Gateway.Json;
using Granary.Protos;

namespace Granary.Server.Tests.Http;

/// <summary>How the gateway parses JSON, for every request message and however the bytes are split.</summary>
public sealed class JsonReadingTests
{
    private static readonly JsonFormatter ProtoNames = new(JsonFormatter.Settings.Default.WithPreserveProtoFieldNames(true));
    private static readonly JsonFormatter JsonNames = new(JsonFormatter.Settings.Default.WithFormatEnumsAsIntegers(true));

    private static readonly MessageDescriptor[] Requests =
        [.. EtcdServices.All.Where(service => !service.FullName.StartsWith("grpc.", StringComparison.Ordinal)).SelectMany(service => service.Methods).Select(method => method.InputType).Distinct()];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public void Every_request_survives_the_way_through_JSON_in_both_spellings() => Messages(depth: 3).Seeded().Sample(message =>
    {
        Assert.Equal(message, JsonMessageReader.Read(Encoding.UTF8.GetBytes(ProtoNames.Format(message)), message.Descriptor));
        Assert.Equal(message, JsonMessageReader.Read(Encoding.UTF8.GetBytes(JsonNames.Format(message)), message.Descriptor));
        Assert.Equal(message, JsonMessageReader.Read(JsonMessageWriter.Write(message).Span, message.Descriptor));
    });

    // As in Go: where one value is embedded in another, as in the lines of a stream, HTML special characters are escaped.
    [Theory]
    [InlineData(false, "<&>\u2028\u2029")]
    [InlineData(true, @"\u003c\u0026\u003e\u2028\u2029")]
    public void Texts_have_the_escapes_that_Go_chooses(bool isInStream, string markup)
    {
        var message = new WatchResponse { CancelReason = "<&>\u2028\u2029'/\u007f\u00e9\ud83d\ude00\"\\\b\f\n\r\t\u0001\u001f" };
        Assert.Equal(
            $"{{\"cancel_reason\":\"{markup}'/\u007f\u00e9\ud83d\ude00" + """\"\\\b\f\n\r\t\u0001\u001f"}""",
            Encoding.UTF8.GetString(JsonMessageWriter.Write(message, isInStream).Span));
    }

    [Fact]
    public void Numbers_of_64_bits_lose_nothing_also_where_they_stand_without_quotes() => Gen.Long.Seeded().Sample(id =>
        Assert.Equal(id, ((LeaseGrantRequest)JsonMessageReader.Read(Encoding.UTF8.GetBytes($$"""{"ID":{{id}}}"""), LeaseGrantRequest.Descriptor)).ID));

    [Fact]
    public void Objects_are_found_wherever_the_bytes_of_a_body_are_cut() =>
        Gen.Select(Messages(depth: 2).List[1, 5], Gen.Int[1, 40], Gen.Bool).Seeded().Sample((messages, chunk, isPretty) =>
        {
            var json = messages.ConvertAll(message => (isPretty ? "\r\n {\n" : "{") + ProtoNames.Format(message)[1..] + (isPretty ? " " : ""));
            var found = Task.Run(() => Objects(Encoding.UTF8.GetBytes(string.Concat(json)), chunk)).GetAwaiter().GetResult();
            Assert.Equal(json.Select(one => one.Trim()), found);
        }, iter: 300);

    [Fact]
    public void Garbage_is_refused_and_nothing_else() => Gen.Byte.Array[1, 60].Seeded().Sample(bytes =>
    {
        try
        {
            JsonMessageReader.Read([(byte)'{', .. bytes], TxnRequest.Descriptor);
        }
        catch (MalformedJsonException exception)
        {
            Assert.StartsWith("proto:", exception.Message, StringComparison.Ordinal);
        }
    });

    [Theory]
    [InlineData("{\"key\":\"\u00ff\"}")]
    [InlineData("{\"\u00ff\":1}")]
    [InlineData("{\"nobody\":[{\"knows\":\"\u00ff\"}]}")]
    [InlineData("{\"key\":\"\\ud800\"}")]
    public void Text_that_is_no_unicode_is_refused(string latin1) => Assert.Throws<MalformedJsonException>(
        () => JsonMessageReader.Read(Encoding.Latin1.GetBytes(latin1), PutRequest.Descriptor));

    [Theory]
    [InlineData("{\"key\" 1", "line 1, byte 8")]
    [InlineData("{\"a\":\"}\\\"\",\n x", "line 2, byte 2")]
    [InlineData("[", "unexpected token [")]
    public async Task A_syntax_error_is_located_while_the_stream_stays_open(string start, string expected)
    {
        var open = new Pipe();
        await open.Writer.WriteAsync(Encoding.UTF8.GetBytes(start), Cancellation);
        var refused = await Assert.ThrowsAsync<MalformedJsonException>(
            async () => await new JsonObjectReader(open.Reader, 1 << 20).Next(Cancellation));
        Assert.EndsWith(expected, refused.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Braces_and_escapes_in_a_string_do_not_end_an_object()
    {
        const string json = """{"a":"}\"}{\\","b":{"\\":[{}]}}""";
        Assert.Equal([json, json], await Objects(Encoding.UTF8.GetBytes(json + json), chunk: 1));
    }

    [Fact]
    public async Task An_object_beyond_the_bound_is_not_read_to_its_end()
    {
        var endless = new Pipe();
        var writing = Task.Run(async () =>
        {
            await endless.Writer.WriteAsync("{\"key\":\""u8.ToArray(), Cancellation);
            while (!(await endless.Writer.WriteAsync(new byte[1024].Select(_ => (byte)'A').ToArray(), Cancellation)).IsCompleted)
            {
            }
        }, Cancellation);
        await Assert.ThrowsAsync<MessageTooLargeException>(
            async () => await new JsonObjectReader(endless.Reader, 100_000).Next(Cancellation));
        await endless.Reader.CompleteAsync();
        await writing;
    }

    private static async Task<List<string>> Objects(byte[] body, int chunk)
    {
        var pipe = new Pipe();
        var reader = new JsonObjectReader(pipe.Reader, 1 << 20);
        var writing = Task.Run(async () =>
        {
            foreach (var piece in body.Chunk(chunk))
            {
                await pipe.Writer.WriteAsync(piece);
            }

            await pipe.Writer.CompleteAsync();
        });
        var found = new List<string>();
        while (await reader.Next(Cancellation) is { } one)
        {
            found.Add(Encoding.UTF8.GetString(one));
        }

        await writing;
        return found;
    }

    private static Gen<IMessage> Messages(int depth) => Gen.Int[0, Requests.Length - 1].SelectMany(i => Message(Requests[i], depth));

    private static Gen<IMessage> Message(MessageDescriptor descriptor, int depth)
    {
        var gen = Gen.Const(0).Select(_ => descriptor.Parser.ParseFrom([]));
        foreach (var field in descriptor.Fields.InDeclarationOrder())
        {
            if (field.FieldType == FieldType.Message && depth == 0)
            {
                continue;
            }

            var value = Value(field, depth);
            gen = field.IsRepeated
                ? Gen.Select(gen, value.List[0, 2], (message, values) =>
                {
                    var list = (System.Collections.IList)field.Accessor.GetValue(message);
                    values.ForEach(one => list.Add(one));
                    return message;
                })
                : Gen.Select(gen, value, Gen.Bool, (message, one, isSet) =>
                {
                    if (isSet && field.RealContainingOneof?.Accessor.GetCaseFieldDescriptor(message) is null)
                    {
                        field.Accessor.SetValue(message, one);
                    }

                    return message;
                });
        }

        return gen;
    }

    private static Gen<object> Value(FieldDescriptor field, int depth) => field.FieldType switch
    {
        FieldType.Message => Message(field.MessageType, depth - 1).Select(message => (object)message),
        FieldType.Bytes => Gen.Byte.Array[0, 12].Select(bytes => (object)ByteString.CopyFrom(bytes)),
        FieldType.String => Gen.String[0, 8].Where(text => !text.Any(char.IsSurrogate)).Select(text => (object)text),
        FieldType.Bool => Gen.Bool.Select(value => (object)value),
        FieldType.Int64 => Gen.Long.Select(value => (object)value),
        FieldType.UInt64 => Gen.ULong.Select(value => (object)value),
        FieldType.Int32 => Gen.Int.Select(value => (object)value),
        FieldType.UInt32 => Gen.UInt.Select(value => (object)value),
        FieldType.Enum => Gen.Int[0, 5].Select(value => Enum.ToObject(field.EnumType.ClrType, value)),
        _ => throw new NotSupportedException($"{field.FullName} has a type that no request has had so far"),
    };
}
