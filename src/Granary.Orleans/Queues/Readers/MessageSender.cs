using System.Diagnostics;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Streams;
using Orleans.Streams.Filtering;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Makes the calls to subscribers, and records how far each has come.</summary>
/// <remarks>A subscriber's token only skips messages of the backlog. One of another store or provider skips nothing.</remarks>
internal sealed partial class MessageSender(QueueReader reader, IServiceProvider host)
{
    // The subscriber's token changes between two calls only if it is deactivated, or if the queue's other silo is still delivering.
    private const int MaxHandshakes = 8;

    private static readonly TimeSpan MaxFeedLag = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));
    private readonly SubscriberCalls _calls = SubscriberCalls.Of(host.GetRequiredService<IGrainFactory>(), reader.Services.Name);
    private readonly HandlerSender _handlers = new(reader.Services, reader.Queue, host);
    private readonly IStreamFilter? _filter = host.GetKeyedService<IStreamFilter>(reader.Services.Name);

    /// <summary>As in Orleans, a message passes if one of its items does, or if the filter fails.</summary>
    public bool PassesFilter(Delivery delivery)
    {
        try
        {
            var (stream, data) = (delivery.Message.Stream, delivery.Loop.Subscription.FilterData);
            return _filter is null || MessageOf(delivery).GetEvents<object>().Any(item => _filter.ShouldDeliver(stream, item.Item1, data));
        }
        catch (Exception exception) when (exception is not OutOfMemoryException)
        {
            if (_warnings.TryPass())
            {
                LogFilterFailed(reader.Services.Logger, exception, delivery.Message.Stream);
            }

            return true;
        }
    }

    /// <summary>Makes one attempt, and returns its failure or null. A handshake is no failure, and may leave the message pending.</summary>
    public async Task<Exception?> TrySend(Delivery delivery)
    {
        try
        {
            reader.Failures.ThrowIfClassIsStillMissing(delivery.Loop);
            await (_handlers.IsHandler(delivery.Loop) ? _handlers.Send(delivery) : SendToObserver(delivery));
            return null;
        }
        catch (Exception exception) when (SubscriberFailure.IsFromHandler(exception) && !delivery.Loop.IsOfHandler)
        {
            _handlers.Learn(delivery.Loop);
            return null;
        }
        catch (Exception exception)
        {
            return exception;
        }
    }

    /// <summary>Calls the subscriber's <c>OnErrorAsync</c>, whose outcome does not matter. A handler has none.</summary>
    public async Task Notify(Delivery delivery)
    {
        if (!delivery.Loop.IsOfHandler)
        {
            var failure = new StreamEventDeliveryFailureException($"An item of {delivery.Message.Stream} keeps failing: {delivery.Error}");
            await _calls.ErrorInStream(delivery.Loop, failure).IgnoreOutcome();
        }
    }

    [LoggerMessage(9, LogLevel.Warning, "The stream filter has failed at an item of {Stream}, which is therefore delivered.")]
    private static partial void LogFilterFailed(ILogger logger, Exception exception, StreamId stream);

    [LoggerMessage(
        13,
        LogLevel.Error,
        "{Subscriber} has resumed {Stream} with the token of another stream, so it can get items again after a crash. Save a token for " +
        "each stream, or implement IQueueHandler.")]
    private static partial void LogForeignToken(ILogger logger, GrainId subscriber, StreamId stream);

    // A subscriber on this silo gets this very object, and an earlier attempt may still be reading its own.
    private QueueMessage MessageOf(Delivery delivery) =>
        new(delivery.Message.Stream, delivery.Message.Token, delivery.Message.Stored, reader.Services.Serializer);

    // The request context ends with this method.
    private async Task SendToObserver(Delivery delivery)
    {
        var loop = delivery.Loop;
        var message = MessageOf(delivery);
        message.ImportRequestContext();
        HandlerDepth.Enter(message.Stored);
        if (await _calls.DeliverBatch(loop, message) is not { } expected)
        {
            loop.Handshake = _calls.HandshakeAfter(message.SequenceToken);
            loop.LacksHandler = false;
            loop.Backlog.Advance(loop.Id, delivery.Position + 1);
            return;
        }

        loop.Handshake = expected;
        await SkipHandledItems(delivery, expected);

        // The loop pauses only after a failure.
        if (++delivery.Handshakes % MaxHandshakes == 0)
        {
            throw new OrleansException($"{loop.Subscriber} keeps changing its position in {message.StreamId}.");
        }
    }

    private async Task SkipHandledItems(Delivery delivery, object handshake)
    {
        if (SubscriberCalls.TokenIn(handshake) is not EventSequenceTokenV2 token)
        {
            return;
        }

        var backlog = delivery.Loop.Backlog;
        if (ItemTokens.IndexIn(backlog.Stream, token) is not { } index)
        {
            if (_warnings.TryPass())
            {
                LogForeignToken(reader.Services.Logger, delivery.Loop.Subscriber, backlog.Stream);
            }

            return;
        }

        await AwaitFeed(token.SequenceNumber);
        if (backlog.PositionOf(token.SequenceNumber, index) is not { } position)
        {
            return;
        }

        var last = backlog.MessageAt(position)!;
        var handledItems = SubscriberCalls.IsOfMessage(handshake) ? last.Stored.End : index - last.Token.EventIndex + 1;
        backlog.Advance(delivery.Loop.Id, handledItems >= last.Stored.End ? position + 1 : position);
        if (position == delivery.Position)
        {
            delivery.SkipItems(handledItems);
        }
    }

    // While a queue changes its silo, the previous one may deliver an item that this one has not read yet. The wait is bounded,
    // because a token of another store never arrives.
    private async Task AwaitFeed(long revision)
    {
        if (revision <= reader.Revision || await reader.Services.Probe.TryReadRevision() < revision)
        {
            return;
        }

        var start = Stopwatch.GetTimestamp();
        while (revision > reader.Revision && Stopwatch.GetElapsedTime(start) < MaxFeedLag)
        {
            await Task.Delay(PollInterval, reader.Stopping);
        }
    }
}
