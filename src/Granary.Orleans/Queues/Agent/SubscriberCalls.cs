using System.Runtime.InteropServices;
using Granary.Orleans.Internals;
using Orleans;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The agent's calls to a subscriber. Their interface and their handshake tokens are internal to Orleans.</summary>
internal static class SubscriberCalls
{
    // The arguments of DeliverBatch.
    private const int SubscriptionArgument = 0;
    private const int StreamArgument = 1;
    private const int MessageArgument = 2;
    private const int HandshakeArgument = 3;

    public static bool IsToSubscriber(IGrainCallContext call) => call.InterfaceName == OrleansInternals.SubscriberInterface;

    public static bool AsksForPosition(IGrainCallContext call) => IsToSubscriber(call) && call.MethodName == "GetSequenceToken";

    /// <summary>Returns null if the call delivers no message of a queue.</summary>
    public static QueueMessage? MessageOf(IGrainCallContext call) =>
        call.MethodName == "DeliverBatch" && IsToSubscriber(call) ? call.Request.GetArgument(MessageArgument) as QueueMessage : null;

    public static Guid SubscriptionOf(IGrainCallContext call) => ((GuidId)call.Request.GetArgument(SubscriptionArgument)!).Guid;

    /// <summary>Orleans marks the ID of an implicit subscription in its last bit.</summary>
    public static bool IsImplicit(Guid subscription) => MemoryMarshal.AsBytes(new ReadOnlySpan<Guid>(in subscription))[^1] >= 0x80;

    public static string ProviderOf(IGrainCallContext call) => ((QualifiedStreamId)call.Request.GetArgument(StreamArgument)!).ProviderName;

    public static void SetMessage(IGrainCallContext call, QueueMessage message) => call.Request.SetArgument(MessageArgument, message);

    /// <summary>A subscriber takes a message only with the handshake token that it expects. Otherwise it responds with that.</summary>
    public static void SetHandshake(IGrainCallContext call, object handshake) => call.Request.SetArgument(HandshakeArgument, handshake);

    /// <summary>The token in a handshake token, if any.</summary>
    public static StreamSequenceToken? TokenIn(object handshake) =>
        (StreamSequenceToken?)handshake.GetType().GetProperty("Token")!.GetValue(handshake);

    /// <summary>Whether the token is that of a whole message which the activation has taken, and not one that it has saved.</summary>
    public static bool IsOfMessage(object handshake) => handshake.GetType().FullName == OrleansInternals.DeliveryTokenClass;
}
