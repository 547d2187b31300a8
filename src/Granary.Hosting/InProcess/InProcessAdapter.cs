using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Api.Pipeline;
using Granary.Mvcc.Errors;
using Grpc.Core;

namespace Granary.Hosting.InProcess;

/// <summary>The in-process adapter of the request pipeline. Its failures are those that a gRPC client would see.</summary>
internal sealed class InProcessAdapter(RpcMethods methods, RequestPipeline pipeline, LocalReads local) : IDisposable
{
    private volatile bool _isClosed;

    /// <summary>The long-running calls of this process's application, which outlast those of all other clients in a stop.</summary>
    public LongRunningCalls ApplicationCalls { get; } = new();

    /// <summary>Null once the server has been disposed of.</summary>
    public LocalReads? Local => _isClosed ? null : local;

    /// <summary>Makes a call with one request and one response. The method may be a stream that responds once to each request.</summary>
    /// <exception cref="RpcException">The call has failed.</exception>
    public async Task<IMessage> Call(IMessage request, InProcessCall call)
    {
        var method = MethodOf(call);
        if (method.Unary is not null)
        {
            var (response, failure) = await pipeline.Unary(method, request, call).ConfigureAwait(false);
            return response ?? throw AsRpc(failure!.Error);
        }

        var exchange = new SingleExchange(request);
        await Stream(request, exchange, call).ConfigureAwait(false);
        return exchange.Response ?? throw AsRpc(EtcdError.Stopped);
    }

    /// <summary>Makes a call with a stream of responses. Without a stream of requests, it has only the first.</summary>
    /// <exception cref="RpcException">The call has failed.</exception>
    public async Task Stream(
        IMessage request, IResponseStream<IMessage> responses, InProcessCall call, IRequestStream<IMessage>? requests = null)
    {
        var method = MethodOf(call);
        var serving = method.Duplex is null
            ? pipeline.ServerStream(method, request, responses, call)
            : pipeline.Duplex(method, requests ?? new SingleExchange(request), responses, call);
        if (await serving.ConfigureAwait(false) is { } failure)
        {
            throw AsRpc(failure.Error);
        }
    }

    /// <summary>Parses the request of a method.</summary>
    /// <exception cref="RpcException">The server has no such method, or the request is malformed.</exception>
    public IMessage Parse(string method, byte[] request)
    {
        try
        {
            return methods[method].Descriptor.InputType.Parser.ParseFrom(request);
        }
        catch (KeyNotFoundException)
        {
            throw new RpcException(new Status(StatusCode.Unimplemented, $"This server has no method {method}. Upgrade it to the release of the client."));
        }
        catch (InvalidProtocolBufferException exception)
        {
            throw new RpcException(new Status(StatusCode.InvalidArgument, $"Cannot parse the request: {exception.Message}"));
        }
    }

    // The services are disposed of after this. A remaining client then fails like any disposed client, and does not retry.
    public void Dispose()
    {
        _isClosed = true;
        ApplicationCalls.Dispose();
    }

    private static RpcException AsRpc(EtcdError error) => new(new Status(error.Code, error.Text));

    private RpcMethod MethodOf(InProcessCall call)
    {
        ObjectDisposedException.ThrowIf(_isClosed, typeof(GranaryServer));
        return methods[call.Method];
    }
}
