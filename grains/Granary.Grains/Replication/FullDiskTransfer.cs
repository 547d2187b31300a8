using Granary.Replication;
using Granary.Replication.Transitions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Grains.Replication;

/// <summary>
/// Transfers leadership when the leader's disk has been full for a while and another member has space, so that one full disk does not block the cluster's
/// writes.
/// </summary>
internal sealed partial class FullDiskTransfer(
    RoleLoop roles, OtherReplicas replicas, ReplicaSilos silos, TimeProvider time, ILogger<FullDiskTransfer> logger) : BackgroundService
{
    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(1);

    // A transient shortage does not justify the calls that a leader change disrupts.
    private static readonly TimeSpan NoSpaceTimeout = TimeSpan.FromSeconds(3);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        long? since = null;
        while (!stoppingToken.IsCancellationRequested)
        {
            await Task.Delay(CheckInterval, CoarseClock.For(time), stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            since = roles.IsOwnDiskFull ? since ?? time.GetTimestamp() : null;
            if (since is { } begin && time.GetElapsedTime(begin) > NoSpaceTimeout && !stoppingToken.IsCancellationRequested)
            {
                since = null;
                await TransferLeadership(stoppingToken);
            }
        }
    }

    private async Task TransferLeadership(CancellationToken stoppingToken)
    {
        var candidates = await Task.WhenAll(silos.Active
            .Where(address => !address.Equals(silos.Local))
            .Select(
                address => replicas.Invoke(
                    address.ToParsableString(), static (replica, token) => replica.Successor(token), ResponseTimeout, stoppingToken)));
        if (candidates.FirstOrDefault(static member => member != 0) is not 0 and var successor)
        {
            Log.Transfers(logger, successor);
            try
            {
                await roles.TransferLeadership(successor, stoppingToken);
            }
            catch (Exception exception) when (!stoppingToken.IsCancellationRequested)
            {
                Log.Failed(logger, successor, exception.Message);
            }
        }
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Warning, "The disk is full; transferring leadership to member {Member:x}, which has free disk space.")]
        public static partial void Transfers(ILogger logger, ulong member);

        [LoggerMessage(2, LogLevel.Warning, "Could not transfer leadership to member {Member:x}: {Reason}")]
        public static partial void Failed(ILogger logger, ulong member, string reason);
    }
}
