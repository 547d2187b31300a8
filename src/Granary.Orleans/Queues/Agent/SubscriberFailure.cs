using Orleans.Runtime;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The exceptions by which a subscriber's side tells the queue's silo more than the handler's own exception could.</summary>
/// <remarks>They have a type of Orleans and keep their facts in <see cref="Exception.Data"/>, so every release can read them.</remarks>
internal static class SubscriberFailure
{
    private const string HandledItemsKey = "Granary.HandledItems";
    private const string NotResumedKey = "Granary.NotResumed";

    public static OrleansException NotResumed(GrainId subscriber, StreamId stream)
    {
        var failure = new OrleansException(
            $"{subscriber} has not resumed its subscription to {stream}. Call ResumeAsync at each activation, implement " +
            "IStreamSubscriptionObserver, or unsubscribe. To drop such items, set GranaryQueueOptions.DropItemsIfNotResumed.");
        failure.Data[NotResumedKey] = true;
        return failure;
    }

    public static bool IsNotResumed(Exception failure) => failure.Data.Contains(NotResumedKey);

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
