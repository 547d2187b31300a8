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

        // The call is not canceled, because Orleans would queue each cancellation for as long as the member is down.
        var probe = replicas.Ask<long?>(
            member.Silo, static async (replica, _) => await replica.AppliedIndex(CancellationToken.None), Interval, stoppingToken);

        // No failure of a probe may stop the server.
        await ((Task)probe).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stoppingToken.ThrowIfCancellationRequested();
        metrics.RecordProbe(member, probe is { IsCompletedSuccessfully: true, Result: not null } ? time.GetElapsedTime(start) : null);
    }
}
