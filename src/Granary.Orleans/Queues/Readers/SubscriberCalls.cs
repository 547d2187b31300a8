using Granary.Orleans.Internals;
using Orleans;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Readers;

/// <summary>The calls to a subscriber's observer. Their interface and their handshake tokens are internal to Orleans.</summary>
internal abstract class SubscriberCalls
{
    // The arguments of DeliverBatch.
    private const int SubscriptionArgument = 0;
    private const int StreamArgument = 1;
    private const int MessageArgument = 2;

    /// <summary>Returns null if the call delivers no message of a queue.</summary>
    public static QueueMessage? MessageOf(IGrainCallContext call) =>
        call.MethodName == nameof(DeliverBatch) && call.InterfaceName == OrleansInternals.SubscriberInterface
            ? call.Request.GetArgument(MessageArgument) as QueueMessage
            : null;

    public static Guid SubscriptionOf(IGrainCallContext call) => ((GuidId)call.Request.GetArgument(SubscriptionArgument)!).Guid;

    public static string ProviderOf(IGrainCallContext call) => ((QualifiedStreamId)call.Request.GetArgument(StreamArgument)!).ProviderName;

    public static void SetMessage(IGrainCallContext call, QueueMessage message) => call.Request.SetArgument(MessageArgument, message);

    /// <summary>The token in a handshake token, if any.</summary>
    public static StreamSequenceToken? TokenIn(object handshake) =>
        (StreamSequenceToken?)handshake.GetType().GetProperty("Token")!.GetValue(handshake);

    /// <summary>Whether the token is that of a whole message which the activation has taken, and not one that it has saved.</summary>
    public static bool IsOfMessage(object handshake) => handshake.GetType().FullName == OrleansInternals.DeliveryTokenClass;

    public static SubscriberCalls Of(IGrainFactory grains, string provider)
    {
        var extension = Type.GetType($"{OrleansInternals.SubscriberInterface}, Orleans.Streaming")!;
        var type = typeof(Typed<,>).MakeGenericType(extension, Type.GetType(OrleansInternals.HandshakeTokenType)!);
        return (SubscriberCalls)Activator.CreateInstance(type, grains, provider)!;
    }

    /// <summary>A subscriber takes a message only with the handshake token that it expects. Otherwise it returns that.</summary>
    public abstract Task<object?> DeliverBatch(SubscriptionLoop loop, QueueMessage message);

    public abstract Task ErrorInStream(SubscriptionLoop loop, Exception failure);

    /// <summary>Returns the handshake token that a subscriber expects after a message.</summary>
    public abstract object? HandshakeAfter(StreamSequenceToken token);

    private sealed class Typed<TExtension, THandshake>(IGrainFactory grains, string provider) : SubscriberCalls
        where TExtension : class, IAddressable
        where THandshake : class
    {
        private static readonly Deliver CallDeliver = typeof(TExtension).GetMethod(nameof(DeliverBatch))!.CreateDelegate<Deliver>();
        private static readonly Notify CallNotify = typeof(TExtension).GetMethod(nameof(ErrorInStream))!.CreateDelegate<Notify>();

        private static readonly Func<StreamSequenceToken, THandshake?> CreateHandshake =
            typeof(THandshake).GetMethod(OrleansInternals.DeliveryTokenFactory)!.CreateDelegate<Func<StreamSequenceToken, THandshake?>>();

        private delegate Task<THandshake?> Deliver(
            TExtension target, GuidId id, QualifiedStreamId stream, IBatchContainer batch, THandshake? handshake, CancellationToken token);

        private delegate Task Notify(TExtension target, GuidId id, Exception failure, CancellationToken token);

        public override async Task<object?> DeliverBatch(SubscriptionLoop loop, QueueMessage message)
        {
            var stream = new QualifiedStreamId(provider, message.StreamId);
            var target = loop.Reference<TExtension>(grains);
            return await CallDeliver(target, GuidId.GetGuidId(loop.Id), stream, message, (THandshake?)loop.Handshake, default);
        }

        public override Task ErrorInStream(SubscriptionLoop loop, Exception failure) =>
            CallNotify(loop.Reference<TExtension>(grains), GuidId.GetGuidId(loop.Id), failure, default);

        public override object? HandshakeAfter(StreamSequenceToken token) => CreateHandshake(token);
    }
}
