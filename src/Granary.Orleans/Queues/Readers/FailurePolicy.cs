using System.Diagnostics;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Queues.Handlers;
using Granary.Orleans.Queues.Subscribers;
using Granary.Platform;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Readers;

/// <summary>Decides whether a failed delivery is retried, becomes a dead letter, or ends its subscription.</summary>
internal sealed partial class FailurePolicy(QueueReader reader, SubscriberRecords records, IServiceProvider host)
{
    private static readonly TimeSpan NotificationInterval = TimeSpan.FromSeconds(5);

    private readonly QueueServices _services = reader.Services;
    private readonly TimeSpan _clientDropTimeout = host.GetRequiredService<IOptions<SiloMessagingOptions>>().Value.ClientDropTimeout;
    private readonly IClusterManifestProvider _manifests = host.GetRequiredService<IClusterManifestProvider>();
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    public FailureReport Report { get; } = new(reader.Services, reader.Queue);

    /// <summary>Saves a call for which Orleans would search a silo in vain, more slowly than the items may arrive.</summary>
    public void ThrowIfClassIsStillMissing(SubscriptionLoop loop)
    {
        if (loop.LacksHandler && !CanExist(loop.Subscriber))
        {
            throw new OrleansException($"No silo has the grain class of {loop.Subscriber}. Start one, or remove the subscription.");
        }
    }

    /// <summary>Returns whether the failed items are dealt with. Otherwise the next attempt must wait.</summary>
    public async Task<bool> Resolve(Delivery delivery, Exception failure)
    {
        var loop = delivery.Loop;
        delivery.SkipItems(SubscriberFailure.HandledItemsOf(failure));

        // A grain that subscribes again at each activation has the item already.
        var isNotResumed = SubscriberFailure.IsNotResumed(failure);
        if (isNotResumed && loop.Stream.IsHandledOtherwise(delivery))
        {
            loop.Pass(delivery);
            return true;
        }

        delivery.CountAttempt();
        Report.Add(delivery, failure);

        // A client gets time to reconnect, as after a restart. Then its subscription ends, which the loop's next lookup shows.
        if (failure is ClientNotAvailableException && loop.Subscriber.IsClient())
        {
            if (delivery.RecordAbsence() >= _clientDropTimeout)
            {
                await reader.Subscriptions.PubSub.RemoveSubscription(delivery.Message.Stream, loop.Id).IgnoreOutcome();
            }

            return false;
        }

        var isAwaited = loop.Subscription.IsImplicit && records.Classes.IsAbsent(loop.Subscriber.Type);
        var counts = !isAwaited && !await _services.Probe.MayHaveCaused(failure);
        delivery.RecordFailure(counts);
        var hasExpired = counts && delivery.FailingTime >= _services.Options.RetryTime;
        if (hasExpired || Stopwatch.GetElapsedTime(delivery.NotifiedAt) >= NotificationInterval)
        {
            delivery.NotifiedAt = Stopwatch.GetTimestamp();
            await reader.Sender.Notify(delivery);
        }

        // Without a handler, each later item would fail in the same way, and the backlog would grow until its stream is refused.
        var lacksHandler = isNotResumed || !CanExist(loop.Subscriber);
        var isDue = hasExpired || SubscriberFailure.IsWrongType(failure) || (counts && lacksHandler && loop.LacksHandler);
        if (!isDue || !await TryStoreDeadLetter(delivery, failure))
        {
            return false;
        }

        loop.LacksHandler = lacksHandler;
        delivery.SkipItems(loop.IsOfHandler ? delivery.Message.Stored.HandledItems + 1 : delivery.Message.Stored.End);
        if (delivery.Message.Stored.HandledItems >= delivery.Message.Stored.End)
        {
            loop.Pass(delivery);
        }

        return true;
    }

    [LoggerMessage(11, LogLevel.Error, "A failing item of {Stream} keeps waiting, because its dead letter cannot be stored: {Reason}")]
    private static partial void LogNotStored(ILogger logger, StreamId stream, string reason);

    private bool CanExist(GrainId subscriber)
    {
        var isGeneric = GenericGrainType.TryParse(subscriber.Type, out var generic);
        var type = isGeneric ? generic.GetUnconstructedGrainType().GrainType : subscriber.Type;
        return subscriber.IsClient() || _manifests.Current.AllGrainManifests.Any(manifest => manifest.Grains.ContainsKey(type));
    }

    // The letter is stored before the subscriber gets its next item, whose token would otherwise skip this one after a crash.
    private async Task<bool> TryStoreDeadLetter(Delivery delivery, Exception failure)
    {
        if (!delivery.Loop.IsOpen)
        {
            return false;
        }

        var (stream, subscription) = (delivery.Message.Stream, delivery.Loop.Id);
        var message = delivery.Message;
        if (delivery.Loop.IsOfHandler)
        {
            message = message with { Stored = message.Stored with { OnlyItem = message.Stored.HandledItems } };
        }

        var error = SubscriberFailure.CauseOf(failure).ToString();
        var letter = new DeadLetterWrite(_services, message, subscription, error, delivery.Loop.Subscriber);
        try
        {
            if (await _services.Limits.TryAdmitDeadLetter(stream, letter.Charge) is { } refusal)
            {
                throw refusal;
            }

            var write = StoreWrite.Put(letter.Key, letter.Serialize());
            if (message.Stored.OnlyItem is { } only)
            {
                // An attempt that has timed out may still store its change. Then either that happens, or this.
                var item = new ItemAddress(message.Token.SequenceNumber, message.Token.EventIndex + only);
                var acknowledgements = new Acknowledgements(_services, reader.Queue, stream, subscription);
                write = write.With(acknowledgements.Write(message.EntryKey, item, item, endsMessage: false));
            }

            if (!(await _services.Write(write, reader.Stopping)).HasSucceeded)
            {
                return false;
            }

            letter.Report();
            return true;
        }
        catch (GranaryException exception)
        {
            if (_warnings.TryPass())
            {
                LogNotStored(_services.Logger, stream, exception.Message);
            }

            return false;
        }
    }
}
