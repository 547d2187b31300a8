using Granary.Grains.Identity;
using Orleans.Runtime;

namespace Granary.Api.Identity;

/// <summary>
/// Sends each simple token to the other members before its user receives it, so that it is valid on all of them. A member that is unreachable or
/// joins later rejects the token, and the client then logs in again.
/// </summary>
internal sealed class SessionSharing(IGrainFactory grains, ISiloStatusOracle silos, ILocalSiloDetails silo, ApiOptions options)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMilliseconds(500);

    public async Task Share(Session session)
    {
        if (!options.IsCluster)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(WaitTimeout);
        var sending = silos.GetApproximateSiloStatuses(onlyActive: true).Keys
            .Where(other => !other.Equals(silo.SiloAddress))
            .Select(other => grains.GetGrain<ISessionGrain>(other.ToParsableString()).Add(session, timeout.Token).AsTask().WaitAsync(timeout.Token))
            .ToList();
        await Task.WhenAll(sending).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
