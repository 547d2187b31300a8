using System.Runtime.ExceptionServices;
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

namespace Granary.Orleans.Queues.Agent;

/// <summary>Decides whether a failed delivery is retried, becomes a dead letter, or ends its subscription.</summary>
internal sealed partial class FailurePolicy(QueueServices services, int queue, SubscriberRecords records, IServiceProvider host)
{
    private readonly TimeSpan _clientDropTimeout = host.GetRequiredService<IOptions<SiloMessagingOptions>>().Value.ClientDropTimeout;
    private readonly IClusterManifestProvider _manifests = host.GetRequiredService<IClusterManifestProvider>();
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    /// <summary>Saves a call for which Orleans would search a silo in vain, more slowly than the items may arrive.</summary>
    public void ThrowIfClassIsStillMissing(BacklogCursor cursor)
    {
        if (cursor.LacksHandler && !CanExist(cursor.Subscriber))
        {
            throw new OrleansException($"No silo has the grain class of {cursor.Subscriber}. Start one, or remove the subscription.");
        }
    }

    /// <summary>Returns whether the delivery is done nevertheless, or throws the exception that the agent should see.</summary>
    public async Task<bool> Resolve(Delivery delivery, Guid subscription, Exception failure, CancellationToken cancellationToken)
    {
        var cursor = delivery.Cursor;
        delivery.SkipItems(SubscriberFailure.HandledItemsOf(failure));

        // A grain that subscribes again at each activation has the item already.
        var isNotResumed = SubscriberFailure.IsNotResumed(failure);
        if (isNotResumed && (services.Options.DropItemsIfNotResumed || cursor.Backlog.IsHandledOtherwise(delivery)))
        {
            return true;
        }

        // For this exception, the agent drops the subscription with its items. A client gets time to reconnect, as after a restart.
        if (failure is ClientNotAvailableException && cursor.Subscriber.IsClient())
        {
            throw delivery.RecordAbsence() >= _clientDropTimeout ? failure : SubscriberFailure.Wrap(failure, handledItems: 0);
        }

        var isAwaited = SubscriberCalls.IsImplicit(subscription) && records.Classes.IsAbsent(cursor.Subscriber.Type);
        var counts = !isAwaited && !await services.Probe.MayHaveCaused(failure);
        delivery.RecordFailure(counts);

        // Without a handler, each later item would fail in the same way, and the backlog would grow until its stream is refused.
        var lacksHandler = isNotResumed || !CanExist(cursor.Subscriber);
        var hasExpired = delivery.IsFailureReported && delivery.FailingTime >= services.Options.RetryTime;
        var isDue = SubscriberFailure.IsWrongType(failure) || (counts && (hasExpired || (lacksHandler && cursor.LacksHandler)));
        if (isDue && await TryStoreDeadLetter(delivery, subscription, failure, cancellationToken))
        {
            cursor.LacksHandler = lacksHandler;
            delivery.SkipItems(cursor.IsOfHandler ? delivery.Message.Stored.HandledItems + 1 : delivery.Message.Stored.End);
            return delivery.Message.Stored.HandledItems >= delivery.Message.Stored.End;
        }

        ExceptionDispatchInfo.Throw(failure is ClientNotAvailableException ? SubscriberFailure.Wrap(failure, handledItems: 0) : failure);
        return false;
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
    private async Task<bool> TryStoreDeadLetter(
        Delivery delivery, Guid subscription, Exception failure, CancellationToken cancellationToken)
    {
        if (!delivery.Cursor.IsOpen)
        {
            return false;
        }

        var stream = delivery.Message.Stream;
        var message = delivery.Message;
        if (delivery.Cursor.IsOfHandler)
        {
            message = message with { Stored = message.Stored with { OnlyItem = message.Stored.HandledItems } };
        }

        var letter = new DeadLetterWrite(services, message, subscription, SubscriberFailure.CauseOf(failure).ToString());
        try
        {
            if (await services.Limits.TryAdmitDeadLetter(stream, letter.Charge) is { } refusal)
            {
                throw refusal;
            }

            var write = StoreWrite.Put(letter.Key, letter.Serialize());
            if (message.Stored.OnlyItem is { } only)
            {
                // An attempt that has timed out may still store its change. Then either that happens, or this.
                var item = new ItemAddress(message.Token.SequenceNumber, message.Token.EventIndex + only);
                var acknowledgements = new Acknowledgements(services, queue, stream, subscription);
                write = write.With(acknowledgements.Write(message.EntryKey, item, item, endsMessage: false));
            }

            if (!(await services.Write(write, cancellationToken)).HasSucceeded)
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
                LogNotStored(services.Logger, stream, exception.Message);
            }

            return false;
        }
    }
}
