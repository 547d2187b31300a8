using System.Net;
using System.Threading.Channels;
using Granary.Replication;
using Orleans.Runtime;

namespace Granary.Hosting.Membership;

/// <summary>Declares the silo of a killed process dead within about a second, so that an application's grains move to the others.</summary>
/// <remarks>
/// Orleans' probes take ten times as long, because silence does not distinguish a dead silo from a slow one. This needs three signs
/// together: a connection in use has closed, the silo's port refuses a new one, and the engine receives no heartbeats from its member.
/// On Raft, the membership table itself checks the third.
/// </remarks>
/// <param name="hasHeartbeatsInTable">Whether the rows of the membership table have the times of the silos' heartbeats.</param>
internal sealed partial class ExitedSilos(
    IMembershipTable table, IClusterMembershipService membership, TimeProvider time, ILogger<ExitedSilos> logger,
    bool hasHeartbeatsInTable) : BackgroundService
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan HeartbeatTimeout = TimeSpan.FromSeconds(1);

    // Orleans' probes take no longer.
    private static readonly TimeSpan MaxWatchTime = TimeSpan.FromSeconds(15);

    // If it is full, Orleans' probes find the silo.
    private readonly Channel<EndPoint> _closed = Channel.CreateBounded<EndPoint>(8);

    public void OnClosed(EndPoint silo) => _closed.Writer.TryWrite(silo);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await foreach (var endpoint in _closed.Reader.ReadAllAsync(stoppingToken))
        {
            var silo = membership.CurrentSnapshot.Members.Keys.FirstOrDefault(one => one.Endpoint.Equals(endpoint) && IsActive(one));
            if (silo is not null)
            {
                // The table fails while the engine is unavailable, which the engine reports. Orleans' probes then find the silo.
                await Watch(silo, stoppingToken).WaitAsync(stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    [LoggerMessage(1, LogLevel.Information, "The process of member {Name} has exited; its grains move to the other members.")]
    private static partial void LogExited(ILogger logger, string name);

    private bool IsActive(SiloAddress silo) => membership.CurrentSnapshot.GetSiloStatus(silo) == SiloStatus.Active;

    private async Task Watch(SiloAddress silo, CancellationToken stoppingToken)
    {
        (DateTime Value, long ReadAt)? heartbeat = null;
        for (var start = time.GetTimestamp(); time.GetElapsedTime(start) < MaxWatchTime;)
        {
            // An exiting process may close its connections before its port.
            await Task.Delay(PollInterval, time, stoppingToken);
            if (!IsActive(silo) || !await SiloPorts.RefusesConnection(silo.Endpoint, ConnectTimeout))
            {
                return;
            }

            var data = await table.ReadRowAsync(silo, stoppingToken);
            if (data.Members is not [var (entry, etag)] || entry.Status != SiloStatus.Active)
            {
                await membership.Refresh(new MembershipVersion(data.Version.Version), stoppingToken);
                return;
            }

            if (hasHeartbeatsInTable)
            {
                // The table computes a heartbeat's time from its age, so the same heartbeat varies a little between reads.
                if (heartbeat is not { } first || entry.IAmAliveTime - first.Value > HeartbeatTimeout / 4)
                {
                    heartbeat = (entry.IAmAliveTime, time.GetTimestamp());
                }

                if (time.GetElapsedTime(heartbeat.Value.ReadAt) < HeartbeatTimeout)
                {
                    continue;
                }
            }

            entry.Status = SiloStatus.Dead;
            if (await table.UpdateRowAsync(entry, etag, data.Version.Next(), stoppingToken))
            {
                LogExited(logger, entry.SiloName);
                await membership.Refresh(new MembershipVersion(data.Version.Version + 1), stoppingToken);
                return;
            }
        }
    }
}
