using System.Diagnostics;
using System.Net.Sockets;
using Orleans.Runtime;

namespace Granary.Server.Membership;

/// <summary>Declares the silos of killed processes dead before a new silo joins.</summary>
/// <remarks>
/// A joining silo must reach every active one. Orleans recognizes only an earlier silo at its own address as dead, and takes many seconds to evict any
/// other. That delays a start after members return with new addresses, or after a dump is restored. So a silo is declared dead here if it has the
/// joining member's name, or if it has stopped its heartbeats in the table and also refuses a connection.
/// </remarks>
internal static class DeadSilos
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromMilliseconds(500);

    /// <param name="table">The membership table.</param>
    /// <param name="name">The name of the joining member.</param>
    /// <param name="heartbeatTimeout">The age from which a heartbeat counts as missed.</param>
    public static async Task Retire(PostgresMembershipTable table, string name, TimeSpan heartbeatTimeout)
    {
        var start = Stopwatch.GetTimestamp();
        var reachable = new HashSet<SiloAddress>();
        while (true)
        {
            var data = await table.ReadAll();
            var (now, elapsed) = (DateTime.UtcNow, Stopwatch.GetElapsedTime(start));

            // A heartbeat after this process started shows that its sender is alive. An earlier one does not.
            var undecided = data.Members
                .Where(row => row.Item1.SiloName == name ? row.Item1.Status != SiloStatus.Dead
                    : row.Item1.Status == SiloStatus.Active && now - row.Item1.IAmAliveTime > elapsed && !reachable.Contains(row.Item1.SiloAddress))
                .ToList();
            if (undecided.Count == 0)
            {
                return;
            }

            var suspects = undecided.FindAll(row => row.Item1.SiloName == name || now - row.Item1.IAmAliveTime > heartbeatTimeout);
            var accepts = await Task.WhenAll(suspects.Select(async row => row.Item1.SiloName != name && await AcceptsConnection(row.Item1.SiloAddress)));
            var version = data.Version;
            foreach (var ((entry, etag), isReachable) in suspects.Zip(accepts))
            {
                if (isReachable)
                {
                    reachable.Add(entry.SiloAddress);
                    continue;
                }

                entry.Status = SiloStatus.Dead;
                if (await table.UpdateRow(entry, etag, version.Next()))
                {
                    version = (await table.ReadRow(entry.SiloAddress)).Version;
                }
            }

            await Task.Delay(PollInterval);
        }
    }

    private static async Task<bool> AcceptsConnection(SiloAddress silo)
    {
        using var timeout = new CancellationTokenSource(ConnectTimeout);
        try
        {
            using var socket = new Socket(silo.Endpoint.AddressFamily, SocketType.Stream, ProtocolType.Tcp);
            await socket.ConnectAsync(silo.Endpoint, timeout.Token);
            return true;
        }
        catch (Exception exception) when (exception is SocketException or OperationCanceledException)
        {
            return false;
        }
    }
}
