using Granary.Client;
using Medallion.Threading;

namespace Granary.DistributedLock;

/// <summary>Creates distributed locks by name.</summary>
/// <param name="client">The client.</param>
/// <param name="timeToLive">
/// How long a lock remains held after its holder crashes or disconnects, or null for <see cref="GranaryCoordination.DefaultTimeToLive"/>.
/// </param>
public sealed class GranaryDistributedSynchronizationProvider(IGranaryClient client, TimeSpan? timeToLive = null) : IDistributedLockProvider
{
    /// <summary>Creates the lock with a name, without acquiring it.</summary>
    public GranaryDistributedLock CreateLock(string name) => new(name, client, timeToLive);

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(name);
}
