namespace Granary.Hosting.Stores;

/// <summary>The activations of the named stores' grains on this silo, which must end before their replica closes.</summary>
internal sealed class StoreActivations
{
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, (IServiceProvider Services, HashSet<IGrainContext> Grains)> _stores = [];

    public void Open(ulong store, IServiceProvider services)
    {
        lock (_gate)
        {
            _stores.Add(store, (services, []));
        }
    }

    /// <summary>Records an activation, and returns its store's services.</summary>
    /// <exception cref="SiloUnavailableException">The store is not open here. To its other replicas, that is a member's outage.</exception>
    public IServiceProvider Add(ulong store, IGrainContext grain)
    {
        lock (_gate)
        {
            if (!_stores.TryGetValue(store, out var open))
            {
                throw new SiloUnavailableException($"The store {store:x} is not open on this member.");
            }

            open.Grains.Add(grain);
            return open.Services;
        }
    }

    public void Remove(ulong store, IGrainContext grain)
    {
        lock (_gate)
        {
            _stores.GetValueOrDefault(store).Grains?.Remove(grain);
        }
    }

    /// <summary>Refuses further activations, and deactivates the others as a stopping silo does.</summary>
    public Task Close(ulong store, CancellationToken cancellationToken)
    {
        List<IGrainContext> grains;
        lock (_gate)
        {
            grains = _stores.Remove(store, out var open) ? [.. open.Grains] : [];
        }

        var reason = new DeactivationReason(DeactivationReasonCode.ShuttingDown, "The store is closing.");
        grains.ForEach(grain => grain.Deactivate(reason, cancellationToken));
        return Task.WhenAll(grains.Select(static grain => grain.Deactivated)).WaitAsync(cancellationToken);
    }
}
