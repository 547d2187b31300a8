using Google.Protobuf;
using Grpc.Core;

namespace Granary.Client.Connections;

/// <summary>A request that is either sent or abandoned, never both.</summary>
/// <remarks>
/// A write may be retried only if the server cannot have received it. Grpc.Net.Client serializes a request once it has a connection, and it may report
/// a timeout while it is about to do that. Serializing and abandoning therefore compete for one state, and an abandoned request refuses to be serialized.
/// </remarks>
internal sealed class OutgoingRequest(IMessage message)
{
    private const int Waiting = 0;
    private const int Sent = 1;
    private const int Abandoned = 2;

    public static readonly Marshaller<OutgoingRequest> Marshaller =
        Marshallers.Create<OutgoingRequest>(static (request, context) => request.Serialize(context), static _ => throw new NotSupportedException());

    private int _state = Waiting;

    /// <summary>Returns true if the request has not been sent, and then guarantees that it never is.</summary>
    public bool TryAbandon() => Interlocked.CompareExchange(ref _state, Abandoned, Waiting) != Sent;

    private void Serialize(SerializationContext context)
    {
        if (Interlocked.CompareExchange(ref _state, Sent, Waiting) == Abandoned)
        {
            throw new OperationCanceledException("The request was abandoned before it was sent.");
        }

        context.SetPayloadLength(message.CalculateSize());
        message.WriteTo(context.GetBufferWriter());
        context.Complete();
    }
}
