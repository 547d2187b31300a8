using Granary.Orleans.Queues;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>A delivery that is being retried. Its subscriber's later items of the stream wait for it.</summary>
public sealed class FailingDelivery
{
    private readonly StoredFailure _stored;

    internal FailingDelivery(StoredFailure stored) => _stored = stored;

    /// <summary>The stream of the item.</summary>
    public StreamId StreamId => StreamId.Create(_stored.Namespace ?? "", _stored.Key);

    /// <summary>The <c>HandleId</c> of the subscription.</summary>
    public Guid SubscriptionId => _stored.Subscription;

    /// <summary>The grain or client that fails.</summary>
    public GrainId Subscriber => GrainId.Parse(_stored.Subscriber);

    /// <summary>The type and the message of the last exception.</summary>
    public string Error => _stored.Error;

    /// <summary>How many attempts have failed. It can be ten seconds old.</summary>
    public int Attempts => _stored.Attempts;

    /// <summary>The time of the first failure since the queue's silo has taken the queue.</summary>
    public DateTimeOffset FailingSince => _stored.Since;
}
