using Granary.Grains.Identity;
using Granary.Hosting.Configuration;
using Orleans.Runtime;

namespace Granary.Api.Identity;

/// <summary>
/// Sends each simple token to the other members before its user receives it, so that it is valid on all of them. A member that is unreachable or
/// joins later rejects the token, and the client then logs in again.
/// </summary>
internal sealed class SessionSharing(IGrainFactory grains, ISiloStatusOracle silos, ILocalSiloDetails silo, ServerOptions options)
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMilliseconds(500);

    public async Task Tell(Session session)
    {
        if (options.Engine != Engine.Postgres)
        {
            return;
        }

        using var timeout = new CancellationTokenSource(WaitTimeout);
        var told = silos.GetApproximateSiloStatuses(onlyActive: true).Keys
            .Where(other => !other.Equals(silo.SiloAddress))
            .Select(other => grains.GetGrain<ISessionGrain>(other.ToParsableString()).Add(session, timeout.Token).AsTask().WaitAsync(timeout.Token))
            .ToList();
        await Task.WhenAll(told).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }
}
