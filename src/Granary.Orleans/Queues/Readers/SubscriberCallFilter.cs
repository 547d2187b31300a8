using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Granary.Orleans.Queues.Handlers;
using Orleans;
using Orleans.Runtime;
using Orleans.Storage;
using Orleans.Streams;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Runs around a subscriber's handler, in its silo or client. It traces the handler, and reports what Orleans would not.</summary>
internal sealed class SubscriberCallFilter : IIncomingGrainCallFilter
{
    // By activation and subscription, the last message that failed after some of its items. Orleans records only whole messages, and the
    // queue's silo forgets how far this one has come if the queue moves or the response is lost.
    private readonly ConditionalWeakTable<IGrainContext, ConcurrentDictionary<Guid, PartialMessage>> _partial = [];

    public Task Invoke(IIncomingGrainCallContext context) =>
        SubscriberCalls.MessageOf(context) is { } message ? Deliver(context, message) : context.Invoke();

    private async Task Deliver(IIncomingGrainCallContext call, QueueMessage sent)
    {
        if (call.TargetContext.GetComponent<HandlerClass>() is not null)
        {
            throw SubscriberFailure.NeedsHandlerCall(call.TargetId);
        }

        var subscription = SubscriberCalls.SubscriptionOf(call);
        var message = SkipHandledItems(call, subscription, sent);
        var provider = SubscriberCalls.ProviderOf(call);
        using var span = QueueSpans.StartProcess(provider, message.StreamId, message.Stored, subscription);
        try
        {
            await call.Invoke();
        }
        catch (Exception exception)
        {
            QueueSpans.Fail(span, exception);
            var hasAdvanced = message.HandledItems > sent.Stored.HandledItems;
            if (hasAdvanced)
            {
                _partial.GetOrCreateValue(call.TargetContext)[subscription] = new(message.SequenceToken, message.HandledItems);
            }

            // Orleans deactivates a grain whose call ends with an InconsistentStateException. The queue's silo could take the
            // subscriber itself for the client that is not available, and drop the subscription.
            if ((hasAdvanced && exception is not InconsistentStateException) || exception is ClientNotAvailableException)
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

    private QueueMessage SkipHandledItems(IIncomingGrainCallContext call, Guid subscription, QueueMessage message)
    {
        if (message.Stored.Count == 1
            || !_partial.TryGetValue(call.TargetContext, out var ofActivation)
            || !ofActivation.TryGetValue(subscription, out var partial)
            || !partial.Token.Equals(message.SequenceToken)
            || partial.HandledItems <= message.Stored.HandledItems)
        {
            return message;
        }

        var rest = message.With(message.Stored with { HandledItems = partial.HandledItems });
        SubscriberCalls.SetMessage(call, rest);
        return rest;
    }

    private sealed record PartialMessage(StreamSequenceToken Token, int HandledItems);
}
