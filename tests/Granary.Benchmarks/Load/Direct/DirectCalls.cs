using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using Grpc.Core;

namespace Granary.Benchmarks.Load.Direct;

/// <summary>
/// Makes unary calls over a <see cref="DirectConnection"/>. The gRPC client library uses as much CPU per call as the server, and they share
/// the machine. A call without a response is an error: it is repeated with the library, which can report the cause.
/// </summary>
internal sealed class DirectCalls : CallInvoker, IDisposable
{
    private readonly Uri _endpoint;
    private readonly string? _token;
    private readonly CallInvoker _library;
    private readonly DirectConnection _connection;
    private readonly ConcurrentDictionary<string, byte[]> _headers = [];
    private volatile bool _isDisposed;

    /// <param name="endpoint">The server.</param>
    /// <param name="credentials">The client's token and trusted CA.</param>
    /// <param name="library">The gRPC library's invoker for the same server.</param>
    public DirectCalls(Uri endpoint, Credentials? credentials, CallInvoker library)
    {
        (_endpoint, _token, _library) = (endpoint, credentials?.Token, library);
        _connection = new DirectConnection(endpoint, (credentials ?? new Credentials()).Tls());
    }

    public override AsyncUnaryCall<TResponse> AsyncUnaryCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
    {
        var message = new Message();
        method.RequestMarshaller.ContextualSerializer(request, message);
        var call = new DirectCall<TResponse>(method.ResponseMarshaller.ContextualDeserializer) { Unsent = message.Written };
        _connection.Send(_headers.GetOrAdd(method.FullName, HeadersOf), call);
        return new AsyncUnaryCall<TResponse>(
            Answer(call.Response, method, host, options, request),
            static _ => Task.FromResult(Metadata.Empty),
            static _ => Status.DefaultSuccess,
            static _ => Metadata.Empty,
            static _ => { },
            this);
    }

    public override TResponse BlockingUnaryCall<TRequest, TResponse>(Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) =>
        throw new NotSupportedException();

    public override AsyncServerStreamingCall<TResponse> AsyncServerStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request) => throw new NotSupportedException();

    public override AsyncClientStreamingCall<TRequest, TResponse> AsyncClientStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();

    public override AsyncDuplexStreamingCall<TRequest, TResponse> AsyncDuplexStreamingCall<TRequest, TResponse>(
        Method<TRequest, TResponse> method, string? host, CallOptions options) => throw new NotSupportedException();

    /// <summary>Closes the connection. Pending calls fail as canceled.</summary>
    public void Dispose()
    {
        _isDisposed = true;
        _connection.Dispose();
    }

    private async Task<TResponse> Answer<TRequest, TResponse>(
        Task<TResponse?> response, Method<TRequest, TResponse> method, string? host, CallOptions options, TRequest request)
        where TRequest : class
        where TResponse : class
    {
        if (await response is { } answer)
        {
            return answer;
        }

        if (_isDisposed)
        {
            throw new RpcException(Status.DefaultCancelled);
        }

        using var again = _library.AsyncUnaryCall(method, host, options, request);
        await again.ResponseAsync;
        throw new RpcException(new Status(StatusCode.Unavailable, "There was no answer until the call was made again."));
    }

    private byte[] HeadersOf(string path)
    {
        var block = new List<byte>();
        Http2.WriteHeader(block, ":method", "POST");
        Http2.WriteHeader(block, ":scheme", _endpoint.Scheme);
        Http2.WriteHeader(block, ":authority", _endpoint.Authority);
        Http2.WriteHeader(block, ":path", path);
        Http2.WriteHeader(block, "content-type", "application/grpc");
        Http2.WriteHeader(block, "te", "trailers");
        if (_token is not null)
        {
            Http2.WriteHeader(block, "token", _token);
        }

        return [.. block];
    }

    /// <summary>A request with its gRPC prefix: a byte that marks it as uncompressed, and its length.</summary>
    private sealed class Message : SerializationContext
    {
        private const int PrefixBytes = 5;

        private ArrayBufferWriter<byte> _buffer = new();

        public ReadOnlyMemory<byte> Written => _buffer.WrittenMemory;

        public override void SetPayloadLength(int payloadLength)
        {
            _buffer = new ArrayBufferWriter<byte>(PrefixBytes + payloadLength);
            var prefix = _buffer.GetSpan(PrefixBytes);
            prefix[0] = 0;
            BinaryPrimitives.WriteInt32BigEndian(prefix[1..], payloadLength);
            _buffer.Advance(PrefixBytes);
        }

        public override IBufferWriter<byte> GetBufferWriter() => _buffer;

        public override void Complete()
        {
        }
    }
}
