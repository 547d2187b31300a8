using System.Buffers.Binary;
using System.Net.Security;
using System.Net.Sockets;
using static Granary.TestSupport.Http2Frames;

namespace Granary.TestSupport;

/// <summary>An HTTP/2 client that sends headers exactly as given, which no library client does.</summary>
public sealed class RawHttp2(Stream connection) : IDisposable
{
    private const byte GoAway = 7;

    private int _stream = -1;

    /// <summary>A gRPC frame with a Range request for the key "a".</summary>
    public static byte[] RangeRequest => [0, 0, 0, 0, 3, 0x0a, 1, (byte)'a'];

    /// <summary>Connects to a URL, with TLS if options are given.</summary>
    public static async Task<RawHttp2> Connect(string address, SslClientAuthenticationOptions? tls, CancellationToken cancellationToken)
    {
        var url = new Uri(address);
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(url.Host, url.Port, cancellationToken);
        Stream stream = new NetworkStream(socket, ownsSocket: true);
        if (tls is not null)
        {
            (tls.TargetHost, tls.ApplicationProtocols) = (url.Host, [SslApplicationProtocol.Http2]);
            await ((SslStream)(stream = new SslStream(stream))).AuthenticateAsClientAsync(tls, cancellationToken);
        }

        // Like grpc-go, it waits for the server's settings before its first request.
        var client = new RawHttp2(stream);
        await stream.WriteAsync(Beginning(window: 1 << 16), cancellationToken);
        await client.ReadFrame(cancellationToken);
        await stream.WriteAsync(Frame(Settings, Acknowledged, 0, []), cancellationToken);
        return client;
    }

    /// <summary>Returns the headers of a Range call with some replaced or added. A null value removes a header.</summary>
    public static List<(string Name, string Value)> RangeHeaders(params (string Name, string? Value)[] changes)
    {
        (string Name, string? Value)[] usual =
        [
            (":method", "POST"), (":scheme", "http"), (":path", "/etcdserverpb.KV/Range"), (":authority", "localhost:2379"), ("content-type", "application/grpc"), ("te", "trailers"),
        ];
        return
        [
            .. usual.Where(header => !changes.Any(change => change.Name == header.Name)).Concat(changes)
                .Where(static header => header.Value is not null).OrderBy(static header => header.Name[0] != ':').Select(static header => (header.Name, header.Value!)),
        ];
    }

    /// <summary>Sends one request, with each character of a header as one byte. Returns the response body, or null if the stream or the connection was reset.</summary>
    public async Task<byte[]?> Send(IEnumerable<(string Name, string Value)> headers, byte[] body, CancellationToken cancellationToken)
    {
        _stream += 2;
        byte[] request = [.. Frame(Headers, EndHeaders, _stream, [.. headers.SelectMany(static header => Header(header.Name, header.Value))]), .. Frame(Data, EndStream, _stream, body)];
        var response = new List<byte>();
        try
        {
            await connection.WriteAsync(request, cancellationToken);
            while (true)
            {
                var (type, flags, stream, payload) = await ReadFrame(cancellationToken);
                if (type == GoAway || (type == ResetStream && stream == _stream))
                {
                    return null;
                }

                if (type == Data && payload.Length > 0)
                {
                    response.AddRange(payload);
                    var increment = new byte[sizeof(int)];
                    BinaryPrimitives.WriteInt32BigEndian(increment, payload.Length);
                    await connection.WriteAsync(Frame(WindowUpdate, 0, 0, increment), cancellationToken);
                }

                if (type is Data or Headers && stream == _stream && (flags & EndStream) != 0)
                {
                    return [.. response];
                }
            }
        }
        catch (IOException)
        {
            return null;
        }
    }

    /// <summary>Whether a Range call with these headers returns a gRPC message.</summary>
    public async Task<bool> IsServed(IEnumerable<(string Name, string Value)> headers, CancellationToken cancellationToken) =>
        await Send(headers, RangeRequest, cancellationToken) is [0, 0, 0, _, _, 0x0a, ..];

    public void Dispose() => connection.Dispose();

    private async Task<(byte Type, byte Flags, int Stream, byte[] Payload)> ReadFrame(CancellationToken cancellationToken)
    {
        var header = new byte[FrameHeaderBytes];
        await connection.ReadExactlyAsync(header, cancellationToken);
        var payload = new byte[BinaryPrimitives.ReadUInt32BigEndian(header) >> 8];
        await connection.ReadExactlyAsync(payload, cancellationToken);
        return (header[3], header[4], BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(5)), payload);
    }
}
