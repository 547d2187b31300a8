using Granary.Grains.Placement;
using Granary.Replication;
using Granary.Replication.Roles;
using Orleans.Concurrency;
using Orleans.GrainDirectory;

namespace Granary.Grains.Identity;

/// <summary>Receives the tokens that other silos issue.</summary>
[Reentrant, SiloPlacement, GrainDirectory(KeyedGrainDirectory.OfSilos)]
internal sealed class SessionGrain(ISessions sessions, ILeadership leadership) : Grain, ISessionGrain
{
    public async ValueTask Add(Session session, CancellationToken cancellationToken)
    {
        // Until then the token's user might be unknown here, and the token would be treated as invalid.
        await leadership.WaitForApplied(new RecordIndex(session.Index), cancellationToken);
        sessions.Add(session);
    }
}
