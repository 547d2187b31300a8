using Granary.Grains.Replication;
using Granary.Replication.Engines;
using Granary.Replication.Transitions;

namespace Granary.Hosting.Membership;

/// <summary>Checks the links between the leader and its followers, for an engine whose elections do not depend on them.</summary>
internal sealed partial class LeaderReachability(
    RoleLoop roles, MemberDirectory members, OtherReplicas replicas, PeerProbes probes, IMembershipTable silos,
    ILogger<LeaderReachability> logger) : BackgroundService
{
    private const int MaxFailedChecks = 3;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    // The client ports stay closed while writes could not be forwarded.
    public override async Task StartAsync(CancellationToken cancellationToken)
    {
        var retries = new RetryLog("the leader", logger);
        while (roles.Log.Failure is null
            && roles.Leadership.Leader is { IsLocal: false } leader
            && !await replicas.Responds(leader.Silo, Interval, cancellationToken))
        {
            retries.Failed("it does not respond at its peer URL: check the firewall, --initial-advertise-peer-urls and peer TLS");
            await Task.Delay(RetryInterval, cancellationToken);
        }

        await base.StartAsync(cancellationToken);
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(Interval);
        for (var failures = 0; await timer.WaitForNextTickAsync(stoppingToken);)
        {
            try
            {
                var cutOff = roles.Leadership.Leader.IsLocal ? await FindCutOffMajority(stoppingToken) : [];
                failures = cutOff.Count == 0 ? 0 : failures + 1;
                if (failures >= MaxFailedChecks)
                {
                    var successor = cutOff[Random.Shared.Next(cutOff.Count)].Id;
                    LogTransfer(logger, successor);
                    await roles.TransferLeadership(successor, stoppingToken);
                }
            }
            catch (Exception) when (!stoppingToken.IsCancellationRequested)
            {
                // The engine reports its own outages, and elects another leader if the successor does not take over.
                failures = 0;
            }
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Most running members cannot reach this leader; transferring leadership to member {Member:x}.")]
    private static partial void LogTransfer(ILogger logger, ulong member);

    // Returns the voters that send heartbeats to the engine but do not respond here, if they outnumber those that do.
    private async Task<List<RegisteredMember>> FindCutOffMajority(CancellationToken stoppingToken)
    {
        var voters = members.LastKnown.Where(static member => member is { IsLearner: false, Silo.Length: > 0 }).ToList();
        var unreachable = voters.FindAll(probes.IsUnreachable);
        var running = (await silos.ReadAllAsync(stoppingToken)).Members
            .Where(static row => row.Item1.Status == SiloStatus.Active && DateTime.UtcNow - row.Item1.IAmAliveTime < Interval)
            .Select(static row => row.Item1.SiloAddress.ToParsableString());
        var cutOff = unreachable.FindAll(member => running.Contains(member.Silo));
        return cutOff.Count > Math.Max(1, voters.Count - unreachable.Count) ? cutOff : [];
    }
}
