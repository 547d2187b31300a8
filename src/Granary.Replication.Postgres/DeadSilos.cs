using Orleans.Runtime;

namespace Granary.Replication.Postgres;

/// <summary>Declares the silos of killed processes dead before a new silo joins.</summary>
/// <remarks>
/// Orleans recognizes only an earlier silo at its own address as dead, and takes many seconds to evict any other. So a silo is declared
/// dead here on two of three signs: it sends no heartbeat to the table while this process watches, it accepts no connection, and it has the
/// joining member's name. An old heartbeat alone is no sign, because all are old after an outage of the database. The silos of other
/// members matter only to an application, which may call its grains as soon as it has started.
/// </remarks>
internal static class DeadSilos
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <param name="table">The membership table.</param>
    /// <param name="self">The joining silo.</param>
    /// <param name="heartbeatTimeout">How long a silo is watched for a heartbeat.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    public static async Task Retire(PostgresMembershipTable table, ILocalSiloDetails self, PostgresOptions options,
        TimeSpan heartbeatTimeout, CancellationToken cancellationToken)
    {
        var start = options.Clock.GetTimestamp();
        var probes = new Dictionary<SiloAddress, Task<bool>>();
        while (true)
        {
            var watched = options.Clock.GetElapsedTime(start);
            var data = await table.ReadAll();
            var watchStart = DateTime.UtcNow - options.Clock.GetElapsedTime(start);
            var isSettled = true;
            foreach (var (entry, etag) in data.Members.Where(row => row.Item1.IAmAliveTime < watchStart && IsObstacle(row.Item1)))
            {
                // A healthy silo sends its next heartbeat before it would be probed.
                var isNamesake = entry.SiloName == self.Name;
                if (!probes.TryGetValue(entry.SiloAddress, out var accepts) && (isNamesake || DateTime.UtcNow - entry.IAmAliveTime > heartbeatTimeout / 2))
                {
                    accepts = probes[entry.SiloAddress] = SiloPorts.AcceptsConnection(entry.SiloAddress.Endpoint, heartbeatTimeout);
                }

                var isSilent = watched > heartbeatTimeout;
                var isUnreachable = accepts is { IsCompletedSuccessfully: true, Result: false };
                if (isNamesake ? isSilent || isUnreachable : isSilent && isUnreachable)
                {
                    entry.Status = SiloStatus.Dead;
                    await table.UpdateRow(entry, etag, data.Version.Next());
                    isSettled = false;
                    break;
                }

                isSettled &= !isNamesake && accepts is { IsCompletedSuccessfully: true, Result: true };
            }

            if (isSettled)
            {
                return;
            }

            await Task.Delay(PollInterval, options.Clock, cancellationToken);
        }

        bool IsObstacle(MembershipEntry entry) => !entry.SiloAddress.Endpoint.Equals(self.SiloAddress.Endpoint)
            && (entry.SiloName == self.Name
                ? entry.Status != SiloStatus.Dead
                : entry.Status == SiloStatus.Active && options.FailsOverGrains);
    }
}
