using System.Collections.Concurrent;
using Granary.Grains.Identity;
using Granary.Grains.Placement;
using Granary.Grains.Replication;
using Orleans.Runtime;

namespace Granary.Api.Identity;

/// <summary>
/// Sends each simple token to the other members before its user receives it, so that it is valid on all of them. A member that is unreachable or
/// joins later rejects the token, and the client then logs in again.
/// </summary>
internal sealed class SessionSharing(StoreGrainFactory grains, ReplicaSilos silos)
{
    // The silo of a member that is down stays active. After this many failures in a row, logins do not wait for it until it responds.
    private const int MaxFailures = 3;

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMilliseconds(500);

    private readonly ConcurrentDictionary<SiloAddress, int> _failures = new();

    public async Task Share(Session session)
    {
        var active = silos.Active;
        foreach (var retired in _failures.Keys.Except(active))
        {
            _failures.TryRemove(retired, out _);
        }

        var awaited = new List<Task>();
        foreach (var other in active.Where(other => !other.Equals(silos.Local)))
        {
            // A call ends within its timeout, and cannot fail.
            var sending = Send(other, session);
            if (_failures.GetValueOrDefault(other) < MaxFailures)
            {
                awaited.Add(sending);
            }
        }

        await Task.WhenAll(awaited);
    }

    private async Task Send(SiloAddress other, Session session)
    {
        using var timeout = new CancellationTokenSource(WaitTimeout);
        var grain = grains.GetGrain<ISessionGrain>(other.ToParsableString());
        var sending = grain.Add(session, timeout.Token).AsTask().WaitAsync(timeout.Token);
        await sending.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (sending.IsCompletedSuccessfully)
        {
            _failures.TryRemove(other, out _);
        }
        else
        {
            _failures.AddOrUpdate(other, 1, static (_, count) => Math.Min(count + 1, MaxFailures));
        }
    }
}
