using Google.Protobuf;
using Google.Protobuf.Reflection;
using Granary.Api.Pipeline;
using Granary.Mvcc.Errors;
using Grpc.AspNetCore.Server.Model;
using Grpc.Core;

namespace Granary.Hosting.GrpcTransport;

/// <summary>The gRPC adapter of the request pipeline: it binds every method of the API to Grpc.AspNetCore.</summary>
internal sealed class GrpcAdapter(RpcMethods methods, RequestPipeline pipeline) : IServiceMethodProvider<GrpcAdapter>
{
    public void OnServiceMethodDiscovery(ServiceMethodProviderContext<GrpcAdapter> context)
    {
        foreach (var method in methods.All)
        {
            if (method.Unary is not null)
            {
                context.AddUnaryMethod(Describe(method, MethodType.Unary), [], (_, request, library) => Unary(method, request, library));
            }
            else if (method.ServerStream is not null)
            {
                context.AddServerStreamingMethod(Describe(method, MethodType.ServerStreaming), [], async (_, request, responses, library) =>
                {
                    var streams = new GrpcStreams(null, responses, library);
                    await ThrowIfFailed(await pipeline.ServerStream(method, request, streams, Begin(method, library)), library);
                });
            }
            else
            {
                context.AddDuplexStreamingMethod(Describe(method, MethodType.DuplexStreaming), [], async (_, requests, responses, library) =>
                {
                    var streams = new GrpcStreams(requests, responses, library);
                    await ThrowIfFailed(await pipeline.Duplex(method, streams, streams, Begin(method, library)), library);
                });
            }
        }
    }

    private static Method<IMessage, IMessage> Describe(RpcMethod method, MethodType type) =>
        new(type, method.Descriptor.Service.FullName, method.Descriptor.Name, MarshallerOf(method.Descriptor.InputType), MarshallerOf(method.Descriptor.OutputType));

    private static Marshaller<IMessage> MarshallerOf(MessageDescriptor type) => Marshallers.Create<IMessage>(
        static (message, target) =>
        {
            target.SetPayloadLength(message.CalculateSize());
            message.WriteTo(target.GetBufferWriter());
            target.Complete();
        },
        source => type.Parser.ParseFrom(source.PayloadAsReadOnlySequence()));

    // The feature tells GrpcEndpoint that the call has reached the pipeline.
    private static GrpcCall Begin(RpcMethod method, ServerCallContext library)
    {
        var http = library.GetHttpContext();
        var call = new GrpcCall(method.Path, http, library.Deadline, library.CancellationToken);
        http.Features.Set(call);
        return call;
    }

    private static async ValueTask ThrowIfFailed(EtcdException? failure, ServerCallContext library)
    {
        if (failure is not null)
        {
            await CallStatus.PreventRetry(failure, () => library.WriteResponseHeadersAsync([]));
            throw new RpcException(new Status(failure.Error.Code, failure.Error.Text));
        }
    }

    private async Task<IMessage> Unary(RpcMethod method, IMessage request, ServerCallContext library)
    {
        var call = Begin(method, library);
        var (response, failure) = await pipeline.Unary(method, request, call);
        await ThrowIfFailed(failure, library);
        call.BufferIfLarge();
        return response!;
    }
}
