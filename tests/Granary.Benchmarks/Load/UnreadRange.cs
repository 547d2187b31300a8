using Google.Protobuf;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Benchmarks.Load;

/// <summary>
/// A range response that is received but not parsed. Parsing its key-values would use as much CPU as the server needs to find them.
/// </summary>
internal sealed class UnreadRange
{
    private static readonly UnreadRange Answer = new();

    private static readonly Method<RangeRequest, UnreadRange> Method = new(
        MethodType.Unary,
        KV.Descriptor.FullName,
        "Range",
        Marshallers.Create<RangeRequest>(
            static (request, context) =>
            {
                context.SetPayloadLength(request.CalculateSize());
                request.WriteTo(context.GetBufferWriter());
                context.Complete();
            },
            static _ => throw new NotSupportedException()),
        Marshallers.Create<UnreadRange>(static (_, _) => throw new NotSupportedException(), static _ => Answer));

    private UnreadRange()
    {
    }

    /// <summary>Makes the call.</summary>
    public static async Task Call(CallInvoker calls, RangeRequest request, CancellationToken cancellationToken)
    {
        using var call = calls.AsyncUnaryCall(Method, null, new CallOptions(cancellationToken: cancellationToken), request);
        await call.ResponseAsync;
    }
}
