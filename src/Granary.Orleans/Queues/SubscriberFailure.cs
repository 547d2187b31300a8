using Granary.Client;
using Grpc.Core;
using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>The exceptions by which a subscriber's side tells the queue's silo more than the handler's own exception could.</summary>
/// <remarks>They have a type of Orleans and keep their facts in <see cref="Exception.Data"/>, so every release can read them.</remarks>
internal static class SubscriberFailure
{
    private const string HandledItemsKey = "Granary.HandledItems";
    private const string NotResumedKey = "Granary.NotResumed";
    private const string WrongTypeKey = "Granary.WrongType";
    private const string IsHandlerKey = "Granary.IsHandler";

    public static OrleansException NotResumed(GrainId subscriber, StreamId stream)
    {
        var failure = new OrleansException(
            $"{subscriber} has not resumed its subscription to {stream}. Call ResumeAsync at each activation, implement " +
            "IQueueHandler or IStreamSubscriptionObserver, or unsubscribe.");
        failure.Data[NotResumedKey] = true;
        return failure;
    }

    public static bool IsNotResumed(Exception failure) => failure.Data.Contains(NotResumedKey);

    /// <summary>No retry can help, so the item becomes a dead letter immediately.</summary>
    public static OrleansException WrongType(string message) => new(message) { Data = { [WrongTypeKey] = true } };

    public static bool IsWrongType(Exception failure) => failure.Data.Contains(WrongTypeKey);

    /// <summary>A silo of 0.2.0-alpha.0.1373 takes this for an outage of the store, so the item waits for a newer silo.</summary>
    public static GranaryException NeedsHandlerCall(GrainId subscriber) =>
        new($"{subscriber} is an IQueueHandler. Upgrade the silo that reads its queue.", StatusCode.Unavailable, mayHaveHappened: false)
        {
            Data = { [IsHandlerKey] = true },
        };

    public static bool IsFromHandler(Exception failure) => failure.Data.Contains(IsHandlerKey);

    public static OrleansException Wrap(Exception cause, int handledItems)
    {
        var failure = new OrleansException($"The subscriber has failed after {handledItems} items of the message: {cause.Message}", cause);
        failure.Data[HandledItemsKey] = handledItems;
        return failure;
    }

    public static int HandledItemsOf(Exception failure) => failure.Data[HandledItemsKey] as int? ?? 0;

    public static Exception CauseOf(Exception failure) =>
        failure.Data.Contains(HandledItemsKey) ? failure.InnerException ?? failure : failure;
}
