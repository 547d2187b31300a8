using Granary.Hosting.Membership;

namespace Granary.Hosting.SharedSilo;

/// <summary>Announces to Orleans' ring only the silos that can take a share of this application's reminders and stream queues.</summary>
internal sealed class RingOracle(ISiloStatusOracle silos, SiloTraitCache traits, IHostApplicationLifetime lifetime)
    : DelegatingOracle(silos), ISiloStatusListener
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(200);

    // A silo's traits may arrive after its next status, and must not add it to the ring again then.
    private readonly Lock _gate = new();
    private ISiloStatusListener _ring = null!;

    public override bool SubscribeToSiloStatusEvents(ISiloStatusListener observer)
    {
        _ring = observer;
        return base.SubscribeToSiloStatusEvents(this);
    }

    public override bool UnSubscribeFromSiloStatusEvents(ISiloStatusListener observer) => base.UnSubscribeFromSiloStatusEvents(this);

    public void SiloStatusChangeNotification(SiloAddress updatedSilo, SiloStatus status)
    {
        if (status.IsTerminating())
        {
            lock (_gate)
            {
                _ring.SiloStatusChangeNotification(updatedSilo, status);
            }
        }
        else if (!updatedSilo.Equals(SiloAddress))
        {
            // For a joining silo this only loads the traits, so that it is added without a delay once it is active.
            AddIfSuitable(updatedSilo).Ignore();
        }
    }

    private async Task AddIfSuitable(SiloAddress silo)
    {
        var offered = await ReadTraits(silo);
        var required = traits.Local & (SiloTraits.Application | SiloTraits.Reminders);
        lock (_gate)
        {
            if (offered.HasFlag(required) && GetApproximateSiloStatus(silo) == SiloStatus.Active)
            {
                _ring.SiloStatusChangeNotification(silo, SiloStatus.Active);
            }
        }
    }

    private async Task<SiloTraits> ReadTraits(SiloAddress silo)
    {
        var stopped = lifetime.ApplicationStopped;
        while (true)
        {
            try
            {
                return await traits.Of(silo, stopped);
            }
            catch (Exception) when (!stopped.IsCancellationRequested)
            {
                // The engine reports its own outages.
                await Task.Delay(RetryInterval, stopped);
            }
        }
    }
}
