using Granary.Grains.Replication;
using Granary.Hosting.Metrics;
using Granary.Replication;
using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Hosting.Membership;

/// <summary>Calls each other member at intervals, to measure round-trip times and failures.</summary>
internal sealed class PeerProbes(
    MemberDirectory members, OtherReplicas replicas, ILeadership leadership, LeaderConnection connection, PeerMetrics metrics,
    TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private volatile string[] _unreachable = [];

    /// <summary>Whether a member's silo failed the last round of probes.</summary>
    public bool IsUnreachable(RegisteredMember member) => _unreachable.Contains(member.Silo);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(Interval, CoarseClock.For(time));
        do
        {
            var others = members.LastKnown.Where(member => member.Silo.Length > 0 && member.Id != leadership.MemberId).ToList();
            var responds = await Task.WhenAll(others.Select(member => Probe(member, stoppingToken)));
            _unreachable = [.. others.Where((_, i) => !responds[i]).Select(static member => member.Silo)];
        }
        while (await timer.WaitForNextTickAsync(stoppingToken));
    }

    private async Task<bool> Probe(RegisteredMember member, CancellationToken stoppingToken)
    {
        var start = time.GetTimestamp();
        var responds = await replicas.Responds(member.Silo, Interval, stoppingToken);
        metrics.RecordProbe(member, responds ? time.GetElapsedTime(start) : null);
        if (!responds)
        {
            connection.OnProbeFailed(member.Silo);
        }

        return responds;
    }
}
