using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using System.Net.Sockets;
using System.Security.Authentication;
using Google.Protobuf;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>
/// A connection between two members: a preface, the TLS handshake if any, and then messages with a length.
/// One thread may send while another receives.
/// </summary>
internal sealed class PeerConnection : IDuplexPipe, IDisposable
{
    private const int BufferBytes = 64 << 10;

    private readonly Socket _socket;
    private readonly Stream _stream;
    private readonly PipeReader _input;

    private PeerConnection(Socket socket, Stream stream) =>
        (_socket, _stream, _input) = (socket, stream, PipeReader.Create(stream, new StreamPipeReaderOptions(bufferSize: BufferBytes, leaveOpen: true)));

    /// <summary>The start of every connection. One more byte states whether TLS follows.</summary>
    public static ReadOnlySpan<byte> Preface => "GRANARY RAFT 1"u8;

    /// <summary>The other side's first message.</summary>
    public Hello Remote { get; private set; } = null!;

    /// <summary>Whether the other side has presented a verified certificate.</summary>
    public bool IsAuthenticated { get; private set; }

    /// <summary>The bytes after the hello, for a relayed connection.</summary>
    public PipeReader Input => _input;

    /// <inheritdoc cref="Input"/>
    public PipeWriter Output => field ??= PipeWriter.Create(_stream, new StreamPipeWriterOptions(leaveOpen: true));

    /// <summary>Whether an idle connection has been closed by the other side.</summary>
    public bool IsBroken => _socket.Poll(0, SelectMode.SelectRead);

    /// <summary>Whether an exception means that the connection or the other member has failed.</summary>
    public static bool IsFailure(Exception exception) =>
        exception is IOException or SocketException or AuthenticationException or TimeoutException or OperationCanceledException or ObjectDisposedException;

    public static async Task<PeerConnection> Connect(string url, Hello own, IPeerSecurity? security, CancellationToken cancellationToken)
    {
        var scheme = security is null ? "http" : "https";
        if (!Uri.TryCreate(url, UriKind.Absolute, out var parsed) || (parsed.Scheme != scheme && security is not { NeedsHttpsUrl: false }))
        {
            throw new IOException($"the URL does not start with {scheme}://, as this member's does");
        }

        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(parsed.IdnHost, parsed.Port, cancellationToken);
            Stream stream = new NetworkStream(socket, ownsSocket: true);
            await stream.WriteAsync(PrefaceOf(security), cancellationToken);
            var connection = new PeerConnection(socket, security is null ? stream : await security.Connect(stream, AddressOf(socket), parsed.IdnHost, cancellationToken));
            connection.IsAuthenticated = security is { VerifiesPeers: true };
            await connection.Send(own, cancellationToken);
            await connection.ReceiveHello(cancellationToken);
            return connection;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Reads the other side's hello. The caller sends its own.</summary>
    public static async Task<PeerConnection> Accept(Socket socket, IPeerSecurity? security, CancellationToken cancellationToken)
    {
        Stream stream = new NetworkStream(socket, ownsSocket: true);
        var preface = new byte[Preface.Length + 1];
        await stream.ReadExactlyAsync(preface, cancellationToken);
        if (!preface.AsSpan().SequenceEqual(PrefaceOf(security)))
        {
            throw new IOException("the other side uses another protocol, or only one side uses TLS or has the secret");
        }

        var connection = new PeerConnection(socket, security is null ? stream : await security.Accept(stream, AddressOf(socket), cancellationToken));
        connection.IsAuthenticated = security is { VerifiesPeers: true };
        await connection.ReceiveHello(cancellationToken);
        return connection;
    }

    public async ValueTask Send(IMessage message, CancellationToken cancellationToken)
    {
        var size = message.CalculateSize();
        var frame = ArrayPool<byte>.Shared.Rent(sizeof(int) + size);
        BinaryPrimitives.WriteInt32BigEndian(frame, size);
        message.WriteTo(frame.AsSpan(sizeof(int), size));
        await _stream.WriteAsync(frame.AsMemory(0, sizeof(int) + size), cancellationToken);
        ArrayPool<byte>.Shared.Return(frame);
    }

    public async ValueTask<T> Receive<T>(MessageParser<T> parser, int maxBytes, CancellationToken cancellationToken)
        where T : IMessage<T>
    {
        while (true)
        {
            var read = await _input.ReadAsync(cancellationToken);
            var reader = new SequenceReader<byte>(read.Buffer);
            if (reader.TryReadBigEndian(out int size))
            {
                if (size < 0 || size > maxBytes)
                {
                    throw new InvalidMessageException(Remote is null
                        ? "the other side is not a Granary member"
                        : $"it has {(uint)size} bytes, and the limit is {maxBytes}: all members need the same --max-request-bytes");
                }

                if (read.Buffer.Length >= sizeof(int) + size)
                {
                    var body = read.Buffer.Slice(sizeof(int), size);
                    var message = parser.ParseFrom(body);
                    _input.AdvanceTo(body.End);
                    return message;
                }
            }

            if (read.IsCompleted)
            {
                throw new EndOfStreamException(Remote is null
                    ? "the connection was closed before the first response: compare the secrets or the peer TLS settings"
                    : "the connection was closed");
            }

            _input.AdvanceTo(read.Buffer.Start, read.Buffer.End);
        }
    }

    public void Dispose() => _stream.Dispose();

    private static byte[] PrefaceOf(IPeerSecurity? security) => [.. Preface, security is null ? (byte)0 : (byte)1];

    private static IPEndPoint AddressOf(Socket socket) =>
        (IPEndPoint)socket.RemoteEndPoint! is var remote && remote.Address.IsIPv4MappedToIPv6
            ? new IPEndPoint(remote.Address.MapToIPv4(), remote.Port)
            : remote;

    private async Task ReceiveHello(CancellationToken cancellationToken)
    {
        Remote = await Receive(Hello.Parser, MessageLimits.HelloBytes, cancellationToken);
        if (Remote.ElectionTimeoutMilliseconds is < 0 or > int.MaxValue)
        {
            throw new InvalidMessageException("the other side states an invalid election timeout");
        }
    }
}
