using Google.Protobuf;
using Google.Protobuf.Reflection;
using Granary.Api.Calls;

namespace Granary.Api.Pipeline;

/// <summary>A method of the API and the service method that implements it. The descriptor says which of the three handlers is set.</summary>
internal sealed class RpcMethod(MethodDescriptor descriptor, MethodRules rules)
{
    /// <summary>The gRPC path, such as <c>/etcdserverpb.KV/Range</c>.</summary>
    public string Path { get; } = $"/{descriptor.Service.FullName}/{descriptor.Name}";

    public MethodDescriptor Descriptor => descriptor;

    public MethodRules Rules => rules;

    public Func<IMessage, CallContext, ValueTask<IMessage>>? Unary { get; init; }

    public Func<IMessage, IResponseStream<IMessage>, CallContext, Task>? ServerStream { get; init; }

    public Func<IRequestStream<IMessage>, IResponseStream<IMessage>, CallContext, Task>? Duplex { get; init; }
}
