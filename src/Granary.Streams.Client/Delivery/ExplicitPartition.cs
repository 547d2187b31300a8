using Granary.Streams.Registry;

namespace Granary.Streams.Delivery;

/// <summary>Runs one delivery for each stored subscription of a partition. The agent's lock guards it.</summary>
internal sealed class ExplicitPartition(PartitionId id, Checkpoint? stored, DeliveryServices services) : Partition(id, stored)
{
    private readonly Dictionary<Guid, GrainDelivery> _deliveries = [];

    /// <summary>Starts to deliver a subscription, or a new epoch of it.</summary>
    public void Set(Subscription subscription)
    {
        var from = Stored.Checkpoint?.NextOf(subscription) ?? subscription.Start;
        var scanFrom = from;
        if (_deliveries.Remove(subscription.Id, out var previous))
        {
            // A grain that resumes after its last event has missed nothing, even if that revision was compacted long ago.
            scanFrom = previous.Progress.SkipIdle(from);
            previous.Dispose();
        }

        // A later subscription may ask for the history that the restored store has.
        var keys = CommitStream.KeysOf(subscription.Stream);
        var cursor = subscription.Epoch < services.ResetRevision ? services.OpenAtReset(keys, from) : null;
        cursor ??= services.Source.Open(keys, from, scanFrom);
        var delivery = new GrainDelivery(subscription, cursor, services);
        _deliveries.Add(subscription.Id, delivery);
        delivery.Start(CountBatch);
    }

    public long PendingOf(Subscription subscription) => _deliveries[subscription.Id].Progress.Pending;

    public void Remove(Subscription subscription)
    {
        _deliveries.Remove(subscription.Id, out var delivery);
        delivery?.Dispose();
    }

    public override Checkpoint? Capture(long registryRevision)
    {
        var subscribers = _deliveries.Select(static one => new LaggingSubscriber(one.Key.ToByteArray(), one.Value.Progress.Pending));
        return _deliveries.Count > 0 ? Checkpoint.Of(registryRevision, subscribers) : null;
    }

    public override GrainDelivery[] ListDeliveries() => [.. _deliveries.Values];

    public override void Dispose()
    {
        foreach (var delivery in _deliveries.Values)
        {
            delivery.Dispose();
        }
    }
}
