using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Takes over the calls of a queue's pulling agent, so that no subscriber can pause the agent or mislead it.</summary>
/// <remarks>It is the outermost filter, and so runs in the agent's turns.</remarks>
internal sealed class AgentCallFilter : IOutgoingGrainCallFilter
{
    public Task Invoke(IOutgoingGrainCallContext context)
    {
        if (context.SourceContext is not SystemTarget source || source.GetComponent<QueueReceiver>() is not { } receiver)
        {
            return context.Invoke();
        }

        if (SubscriberCalls.MessageOf(context)?.Delivery is { } delivery)
        {
            return receiver.Sender.Send(delivery, context);
        }

        // The agent reads nothing until each subscriber of a new stream has responded to this. With an immediate response, it also opens
        // the cursor of a new subscription before SubscribeAsync returns. The first delivery asks the subscriber instead.
        // A handler has no observer that could take the notice of a failure.
        var isToSubscriber = SubscriberCalls.IsToSubscriber(context);
        if (SubscriberCalls.AsksForPosition(context) || (isToSubscriber && receiver.Handlers.Knows(context.TargetId)))
        {
            context.Result = null;
            return Task.CompletedTask;
        }

        return isToSubscriber ? receiver.Sender.Invoke(context) : receiver.Registrations.Invoke(context);
    }
}
