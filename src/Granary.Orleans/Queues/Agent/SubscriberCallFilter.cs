using Orleans;
using Orleans.Runtime;
using Orleans.Storage;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Runs around a subscriber's handler, in its silo or client. It traces the handler, and reports what Orleans would not.</summary>
internal sealed class SubscriberCallFilter : IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context) =>
        SubscriberCalls.MessageOf(context) is { } message ? Deliver(context, message) : context.Invoke();

    private static async Task Deliver(IIncomingGrainCallContext call, QueueMessage message)
    {
        var provider = SubscriberCalls.ProviderOf(call);
        using var span = QueueSpans.StartProcess(provider, message.StreamId, message.Stored, SubscriberCalls.SubscriptionOf(call));
        try
        {
            await call.Invoke();
        }
        catch (Exception exception)
        {
            QueueSpans.Fail(span, exception);

            // Orleans deactivates a grain whose call ends with an InconsistentStateException. The agent would take the subscriber
            // itself for the client that is not available, and drop the subscription.
            var hasAdvanced = message.HandledItems > message.Stored.HandledItems && exception is not InconsistentStateException;
            if (hasAdvanced || exception is ClientNotAvailableException)
            {
                throw SubscriberFailure.Wrap(exception, message.HandledItems);
            }

            throw;
        }

        // Without an observer, Orleans logs a warning, and responds as if the handler had succeeded.
        if (call.Result is null && !message.WasRead)
        {
            var failure = SubscriberFailure.NotResumed(call.TargetId, message.StreamId);
            QueueSpans.Fail(span, failure);
            throw failure;
        }
    }
}
