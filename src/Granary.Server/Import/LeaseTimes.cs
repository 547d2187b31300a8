using System.Collections.Concurrent;
using Granary.Client.Connections;
using Granary.Protos;
using Granary.Server.Commands;

namespace Granary.Server.Import;

/// <summary>Fetches the granted TTLs of a server's leases.</summary>
internal sealed class LeaseTimes(RemoteServer source, OutageRetries retries)
{
    private const int Parallel = 32;

    private readonly ConcurrentDictionary<long, long> _found = [];

    /// <summary>The TTL in seconds of each lease that was found, by ID.</summary>
    public Dictionary<long, long> Found => new(_found);

    /// <summary>Fetches the TTLs that are not known yet; false if one of the leases no longer exists.</summary>
    public async Task<bool> Fetch(IEnumerable<long> leases, CancellationToken cancellationToken)
    {
        var isGone = 0;
        await System.Threading.Tasks.Parallel.ForEachAsync(
            leases.Where(id => !_found.ContainsKey(id)),
            new ParallelOptions { MaxDegreeOfParallelism = Parallel, CancellationToken = cancellationToken },
            async (id, stop) =>
            {
                var lease = await retries.Run(
                    () => source.Calls.Invoke(UnaryMethods.LeaseTimeToLive, new LeaseTimeToLiveRequest { ID = id }, stop), stop);
                if (lease.GrantedTTL == 0)
                {
                    Interlocked.Exchange(ref isGone, 1);
                }
                else
                {
                    _found[id] = lease.GrantedTTL;
                }
            });
        return isGone == 0;
    }
}
