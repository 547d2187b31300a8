using Granary.Grains.Replication;
using Granary.Hosting.Metrics;
using Granary.Replication.Engines;
using Granary.Replication.Roles;

namespace Granary.Hosting.Membership;

/// <summary>Calls each other member at intervals, to measure round-trip times and failures.</summary>
internal sealed class PeerProbes(MemberDirectory members, OtherReplicas replicas, ILeadership leadership, PeerMetrics metrics, TimeProvider time) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using var timer = new PeriodicTimer(Interval, time);
        do
        {
            await Task.WhenAll(members.LastKnown.Where(member => member.Silo.Length > 0 && member.Id != leadership.MemberId).Select(member => Probe(member, stoppingToken)));
        }
        while (await timer.WaitForNextTickAsync(stoppingToken));
    }

    private async Task Probe(RegisteredMember member, CancellationToken stoppingToken)
    {
        var start = time.GetTimestamp();
        metrics.RecordProbe(member, await replicas.Responds(member.Silo, Interval, stoppingToken) ? time.GetElapsedTime(start) : null);
    }
}
