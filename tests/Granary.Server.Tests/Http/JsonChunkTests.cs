using System.Globalization;
using System.Net.Sockets;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Granary.Protos;

namespace Granary.Server.Tests.Http;

/// <summary>Over HTTP/1.1, each message of a JSON stream is one chunk that ends with a line break.</summary>
public sealed class JsonChunkTests
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Results_of_any_size_and_errors_are_one_chunk_each_and_the_connection_is_reused()
    {
        await using var server = await InProcessServer.Start(Cancellation);
        var address = new Uri(server.Address);
        using var client = new TcpClient();
        await client.ConnectAsync(address.Host, address.Port, Cancellation);
        using var reader = new StreamReader(client.GetStream(), Encoding.Latin1);

        await Post("/v3/lease/keepalive", """{"ID":"1"} not JSON""");
        Assert.True((await Message()).TryGetProperty("result", out _));
        Assert.True((await Message()).TryGetProperty("error", out _));
        Assert.Equal("", await Chunk());

        await Post("/v3/watch", """{"create_request":{"key":"YQ=="}}""");
        Assert.True((await Message()).GetProperty("result").GetProperty("created").GetBoolean());
        foreach (var length in (int[])[1, 3000, 16_000, 17_000, 1_000_000, 1])
        {
            var value = new byte[length];
            await server.Kv.PutAsync(
                new PutRequest { Key = Bytes("a"), Value = ByteString.CopyFrom(value) }, cancellationToken: Cancellation);
            var put = Assert.Single((await Message()).GetProperty("result").GetProperty("events").EnumerateArray());
            Assert.Equal(value, put.GetProperty("kv").GetProperty("value").GetBytesFromBase64());
        }

        async Task Post(string path, string body)
        {
            var request = $"POST {path} HTTP/1.1\r\nHost: {address.Authority}\r\nContent-Length: {body.Length}\r\n\r\n{body}";
            await client.GetStream().WriteAsync(Encoding.ASCII.GetBytes(request), Cancellation);
            Assert.Equal("HTTP/1.1 200 OK", await Line());
            while (await Line() != "")
            {
            }
        }

        async Task<JsonElement> Message()
        {
            var chunk = await Chunk();
            Assert.EndsWith("}\n", chunk, StringComparison.Ordinal);
            return JsonElement.Parse(chunk);
        }

        async Task<string> Chunk()
        {
            var text = new char[int.Parse(await Line(), NumberStyles.HexNumber, CultureInfo.InvariantCulture)];
            await reader.ReadBlockAsync(text, Cancellation);
            Assert.Equal("", await Line());
            return new string(text);
        }

        async Task<string> Line() =>
            await reader.ReadLineAsync(Cancellation).AsTask().WaitAsync(Generous, Cancellation) ?? throw new EndOfStreamException();
    }
}
