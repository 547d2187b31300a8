using System.Collections.Concurrent;
using System.Diagnostics;
using Granary.Replication;

namespace Granary.Orleans.Server.Relay;

/// <summary>The silos whose replicas do not serve, as their probes of this silo show. It is thread-safe.</summary>
internal sealed class RelayedSilos : ILifecycleParticipant<ISiloLifecycle>
{
    // More than the longest time between two probes.
    private static readonly TimeSpan SilenceTimeout = 2 * (ReplicaMonitor.Interval + ReplicaMonitor.ProbeTimeout);

    private readonly ConcurrentDictionary<SiloAddress, Probe> _latest = new();
    private readonly Signal _probed = new();

    public bool Contains(SiloAddress silo) => _latest.TryGetValue(silo, out var probe) && probe.IsRecent;

    public void RecordProbe(SiloAddress silo, bool isStopping)
    {
        _latest[silo] = new Probe(Stopwatch.GetTimestamp(), isStopping);
        foreach (var outdated in _latest.Where(static client => !client.Value.IsRecent))
        {
            _latest.TryRemove(outdated);
        }

        _probed.Notify();
    }

    public void Participate(ISiloLifecycle lifecycle) => StartStep.AwaitRelayedSilos.Run(lifecycle, start: null, AwaitStoppingClients);

    // When all instances stop together, a client has no other relay. Its next probe shows whether it is stopping too.
    private async Task AwaitStoppingClients(CancellationToken timeout)
    {
        var start = Stopwatch.GetTimestamp();
        for (var probed = _probed.Next; !timeout.IsCancellationRequested && _latest.Values.Any(MayNeedRelay); probed = _probed.Next)
        {
            await probed.WaitAsync(ReplicaMonitor.Interval, timeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        bool MayNeedRelay(Probe probe) => probe.IsRecent && (probe.IsStopping || probe.At < start);
    }

    private readonly record struct Probe(long At, bool IsStopping)
    {
        public bool IsRecent => Stopwatch.GetElapsedTime(At) < SilenceTimeout;
    }
}
