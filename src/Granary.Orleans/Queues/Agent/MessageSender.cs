using System.Diagnostics;
using Granary.Platform;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Makes the agent's calls to subscribers, and records their outcomes. It runs in the agent's turns.</summary>
/// <remarks>
/// It completes the handshake itself, and never shows the agent a subscriber's token. The agent would compare that with the messages'
/// tokens, and so skip all items below the token of a replaced store or of another provider.
/// </remarks>
/// <param name="services">The provider's services.</param>
/// <param name="failures">Decides what follows from a failed attempt.</param>
/// <param name="handlers">Makes the calls to the subscribers that are handlers.</param>
/// <param name="stopped">A token that abandons the calls in flight.</param>
internal sealed partial class MessageSender(
    QueueServices services, FailurePolicy failures, HandlerSender handlers, CancellationToken stopped)
{
    // The subscriber's token changes between two calls only if it is deactivated, or if the queue's other silo is still delivering.
    private const int MaxHandshakes = 8;

    private static readonly TimeSpan MaxFeedLag = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    /// <summary>One attempt. The agent retries after an exception, and the cursor repeats a delivery that is not done.</summary>
    public async Task Send(Delivery delivery, IOutgoingGrainCallContext call)
    {
        var subscription = SubscriberCalls.SubscriptionOf(call);
        var backlog = delivery.Cursor.Backlog;
        delivery.Cursor.RecordCall(subscription, call.TargetId);
        try
        {
            var isForAnother = delivery.Message.Addressee is { } addressee && addressee != subscription;
            delivery.IsHandled = !isForAnother && (backlog.HasTaken(subscription, delivery.Position) || await TryDeliver(delivery, call));
            delivery.IsDone = isForAnother || delivery.IsHandled;
        }
        catch (Exception exception) when (!stopped.IsCancellationRequested)
        {
            delivery.IsDone = await failures.Resolve(delivery, subscription, exception, stopped);
        }

        if (delivery.IsDone)
        {
            backlog.Advance(subscription, delivery.Position + 1);
        }

        call.Result = null;
    }

    /// <summary>Makes a call, and stops waiting for it when the agent stops.</summary>
    public async Task Invoke(IOutgoingGrainCallContext call)
    {
        stopped.ThrowIfCancellationRequested();
        var response = call.Invoke();
        try
        {
            await response.WaitAsync(stopped);
        }
        catch (OperationCanceledException)
        {
            response.Ignore();
            throw;
        }
    }

    [LoggerMessage(
        13,
        LogLevel.Error,
        "{Subscriber} has resumed {Stream} with the token of another stream, so it can get items again after a crash. Save a token for " +
        "each stream, or implement IQueueHandler.")]
    private static partial void LogForeignToken(ILogger logger, GrainId subscriber, StreamId stream);

    // Returns false after a handshake. The call cannot be made twice, because a subscriber on this silo clears its arguments.
    private async Task<bool> TryDeliver(Delivery delivery, IOutgoingGrainCallContext call)
    {
        failures.ThrowIfClassIsStillMissing(delivery.Cursor);
        if (handlers.IsHandler(delivery.Cursor))
        {
            return await handlers.TryDeliver(delivery);
        }

        if (delivery.ContextFailure is { } unreadable)
        {
            throw new OrleansException($"The queue's silo cannot read the RequestContext of the item: {unreadable.Message}", unreadable);
        }

        // A subscriber on this silo gets this very object, and an earlier attempt may still be reading its own.
        SubscriberCalls.SetMessage(call, SubscriberCalls.MessageOf(call)!.With(delivery.Message.Stored));
        if (delivery.Handshake is { } expected)
        {
            SubscriberCalls.SetHandshake(call, expected);
        }

        HandlerDepth.Enter(delivery.Message.Stored);
        try
        {
            await Invoke(call);
        }
        catch (Exception exception) when (SubscriberFailure.IsFromHandler(exception))
        {
            handlers.Learn(delivery.Cursor);
            return await handlers.TryDeliver(delivery);
        }

        if (call.Result is not { } handshake)
        {
            delivery.Cursor.LacksHandler = false;
            return true;
        }

        delivery.Handshake = handshake;
        await SkipHandledItems(delivery, delivery.Cursor.Subscription!.Value, handshake);

        // The agent pauses only after a failure.
        delivery.Handshakes++;
        if (delivery.Handshakes % MaxHandshakes == 0)
        {
            throw new OrleansException($"{call.TargetId} keeps changing its position in {delivery.Message.Stream}.");
        }

        return false;
    }

    private async Task SkipHandledItems(Delivery delivery, Guid subscription, object handshake)
    {
        if (SubscriberCalls.TokenIn(handshake) is not EventSequenceTokenV2 token)
        {
            return;
        }

        var backlog = delivery.Cursor.Backlog;
        if (ItemTokens.IndexIn(backlog.Stream, token) is not { } index)
        {
            if (_warnings.TryPass())
            {
                LogForeignToken(services.Logger, delivery.Cursor.Subscriber, backlog.Stream);
            }

            return;
        }

        await AwaitFeed(backlog.Cache, token.SequenceNumber);
        if (backlog.PositionOf(token.SequenceNumber, index) is not { } position)
        {
            return;
        }

        var last = backlog.MessageAt(position)!;
        var handledItems = SubscriberCalls.IsOfMessage(handshake) ? last.Stored.End : index - last.Token.EventIndex + 1;
        backlog.Advance(subscription, handledItems >= last.Stored.End ? position + 1 : position);
        if (position == delivery.Position)
        {
            delivery.SkipItems(handledItems);
        }
    }

    // While a queue changes its silo, the previous one may deliver an item that this one has not read yet. The wait is bounded,
    // because a token of another store never arrives.
    private async Task AwaitFeed(QueueCache cache, long revision)
    {
        if (revision <= cache.Revision || await services.Probe.TryReadRevision() < revision)
        {
            return;
        }

        var start = Stopwatch.GetTimestamp();
        while (revision > cache.Revision && Stopwatch.GetElapsedTime(start) < MaxFeedLag)
        {
            await Task.Delay(PollInterval, stopped);
        }
    }
}
