using Google.Protobuf;
using Granary.Streams.Registry;

namespace Granary.Streams.Delivery;

/// <summary>All subscriptions of the cluster, and the partitions that this silo delivers. The agent's lock guards it.</summary>
internal sealed class PartitionTable(PartitionOwnership ownership, CheckpointStore checkpoints, DeliveryServices services)
{
    private readonly Dictionary<ByteString, Subscription> _subscriptions = [];

    // Each known partition, with the function that starts its deliveries.
    private readonly Dictionary<PartitionId, Func<Partition>> _known = [];
    private readonly Dictionary<PartitionId, Partition> _owned = [];

    public IEnumerable<Partition> Owned => _owned.Values;

    /// <summary>The keys of the explicit subscriptions.</summary>
    public IEnumerable<ByteString> Keys => _subscriptions.Keys;

    public IEnumerable<Subscription> Subscriptions => _subscriptions.Values;

    public void AddImplicit(ImplicitBinding binding, long start)
    {
        foreach (var id in Enumerable.Range(0, PartitionId.Count).Select(binding.Partition))
        {
            _known.Add(id, () => new ImplicitPartition(id, binding, CheckpointOf(id), services));
        }

        Checkpoint CheckpointOf(PartitionId id) =>
            checkpoints.Load(id) ?? checkpoints.Load(binding.Predecessor.Partition(id.Index)) ?? new Checkpoint(start, start, []);
    }

    /// <summary>Applies the change of an explicit subscription's key. Null removes the subscription.</summary>
    public void Set(ByteString key, Subscription? subscription)
    {
        _subscriptions.Remove(key, out var previous);
        if (subscription is not null)
        {
            _subscriptions.Add(key, subscription);
            var id = PartitionId.OfExplicit(subscription.Grain);
            if (_known.TryAdd(id, () => StartExplicit(id)))
            {
                Assign(id);
            }
            else if (subscription != previous)
            {
                FindOwned(subscription)?.Set(subscription);
            }
        }
        else if (previous is not null)
        {
            FindOwned(previous)?.Remove(previous);
        }
    }

    /// <summary>Returns a key's subscription, starting at its first unacknowledged revision; null unless this silo delivers it.</summary>
    public Subscription? RestOf(ByteString key) => _subscriptions.TryGetValue(key, out var one) && FindOwned(one) is { } partition
        ? one with { Start = partition.PendingOf(one) }
        : null;

    /// <summary>Starts the partitions that this silo has gained, and stops those that it has lost.</summary>
    public void Rebalance()
    {
        foreach (var id in _known.Keys)
        {
            Assign(id);
        }
    }

    /// <summary>Returns the subscriptions that this silo delivers, and those that no silo can.</summary>
    public List<SubscriptionState> ListStates()
    {
        List<SubscriptionState> states = [.. Owned.OfType<ImplicitPartition>().Select(static partition => partition.State)];
        foreach (var delivery in Owned.SelectMany(static partition => partition.ListDeliveries()))
        {
            var failure = delivery.Failure;
            states.Add(new SubscriptionState(delivery.Subscription, failure?.Revision ?? delivery.Progress.Pending, failure));
        }

        var orphaned = _known.Keys.Where(id => !_owned.ContainsKey(id) && !ownership.HasOwner(id)).ToDictionary(id => id, checkpoints.Load);
        if (orphaned.Count == 0)
        {
            return states;
        }

        foreach (var subscription in _subscriptions.Values)
        {
            if (orphaned.TryGetValue(PartitionId.OfExplicit(subscription.Grain), out var checkpoint))
            {
                var pending = checkpoint?.NextOf(subscription) ?? subscription.Start;
                states.Add(new SubscriptionState(subscription, pending, Failure: null, IsOrphaned: true));
            }
        }

        return states;
    }

    /// <summary>Starts all partitions again from their checkpoints, if the revision of the store's last reset has changed.</summary>
    public void SetReset(long revision)
    {
        if (revision != services.ResetRevision)
        {
            StopOwned();
            services.ResetRevision = revision;
            Rebalance();
        }
    }

    public void StopAll()
    {
        StopOwned();
        _known.Clear();
    }

    private void StopOwned()
    {
        foreach (var partition in _owned.Values)
        {
            partition.Dispose();
        }

        _owned.Clear();
    }

    private void Assign(PartitionId id)
    {
        services.Metrics.AddType(id.Type);
        if (!ownership.IsOwned(id))
        {
            _owned.Remove(id, out var lost);
            lost?.Dispose();
        }
        else if (!_owned.ContainsKey(id))
        {
            _owned.Add(id, _known[id]());
        }
    }

    private ExplicitPartition StartExplicit(PartitionId id)
    {
        var partition = new ExplicitPartition(id, checkpoints.Load(id), services);
        foreach (var subscription in _subscriptions.Values.Where(one => PartitionId.OfExplicit(one.Grain) == id))
        {
            partition.Set(subscription);
        }

        return partition;
    }

    private ExplicitPartition? FindOwned(Subscription subscription) =>
        (ExplicitPartition?)_owned.GetValueOrDefault(PartitionId.OfExplicit(subscription.Grain));
}
