using System.Collections.Concurrent;
using System.Net;
using Granary.Replication.Roles;

namespace Granary.Grains.Replication;

/// <summary>Tracks the failures of the connections to the leader's silo, because Orleans does not fail the calls that were lost.</summary>
/// <remarks>
/// A connection that closes ends the waits in progress. Later calls can be lost too: if the leader's end stays open, it keeps sending
/// responses there until it notices the silence. A leader of an earlier release never notices, and only failed probes show that.
/// </remarks>
public sealed class LeaderConnection
{
    // Longer than a silo takes to close a silent connection, and than the gaps between failed probes while every second response is lost.
    private static readonly TimeSpan LossPeriod = TimeSpan.FromSeconds(20);

    private readonly ConcurrentDictionary<LeaderConnection, byte> _ofNamedStores = new();
    private readonly Lock _gate = new();
    private volatile Link? _link;

    /// <summary>The clock that measures the age of a failure.</summary>
    internal TimeProvider Time { get; init; } = BootClock.Instance;

    /// <summary>Ends the waits on a closed connection. By default they continue on the thread pool, not on the caller's thread.</summary>
    internal Action<CancellationTokenSource> Cancel { get; init; } = static broken => _ = broken.CancelAsync();

    private ConcurrentDictionary<EndPoint, LastSeen> Failures { get; init; } = new();

    /// <summary>Returns the tracker for another store's leader, which the same connections between the silos reach.</summary>
    /// <param name="closed">Canceled when that store has closed.</param>
    public LeaderConnection ForStore(CancellationToken closed)
    {
        var other = new LeaderConnection { Failures = Failures };
        _ofNamedStores[other] = 0;
        closed.Register(() => _ofNamedStores.TryRemove(other, out _));
        return other;
    }

    /// <summary>Returns a token for the next call, which is canceled when the term is over or a connection closes.</summary>
    public CancellationToken TokenOf(Leader leader)
    {
        if (leader.IsLocal)
        {
            return CancellationToken.None;
        }

        if (_link is { } link && ReferenceEquals(link.Leader, leader) && !link.Broken.IsCancellationRequested)
        {
            return link.Broken.Token;
        }

        lock (_gate)
        {
            if (leader.TermEnded.IsCancellationRequested)
            {
                return leader.TermEnded;
            }

            if (!ReferenceEquals(_link?.Leader, leader) || _link.Broken.IsCancellationRequested)
            {
                // The source is collected with its term.
                _link = new Link(leader, CancellationTokenSource.CreateLinkedTokenSource(leader.TermEnded));
            }

            return _link.Broken.Token;
        }
    }

    /// <summary>Whether a call that has waited for the given time, or its response, may have been lost.</summary>
    public bool MayHaveLost(Leader leader, TimeSpan waited) =>
        leader.Silo.Length > 0 && Failures.TryGetValue(EndPointOf(leader.Silo), out var failure) && failure.IsWithin(waited + LossPeriod);

    public void OnProbeFailed(string silo) => RecordFailure(EndPointOf(silo));

    public void OnClosed(EndPoint silo)
    {
        RecordFailure(silo);
        if (_link is { Leader.Silo.Length: > 0 } link && EndPointOf(link.Leader.Silo).Equals(silo))
        {
            Cancel(link.Broken);
        }

        foreach (var (other, _) in _ofNamedStores)
        {
            other.OnClosed(silo);
        }
    }

    private static IPEndPoint EndPointOf(string silo) => SiloAddress.FromParsableString(silo).Endpoint;

    private void RecordFailure(EndPoint silo) => Failures.GetOrAdd(silo, static (_, time) => new LastSeen(time), Time).Mark();

    private sealed record Link(Leader Leader, CancellationTokenSource Broken);
}
