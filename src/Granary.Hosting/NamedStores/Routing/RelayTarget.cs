using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>A member to which clients can be relayed, as its probes show it. The lock of <see cref="ClientRelays"/> guards it.</summary>
internal sealed class RelayTarget(ulong host, TimeSpan electionTimeout, TimeProvider clock)
{
    private readonly TaskCompletionSource _firstProbe = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Dictionary<ulong, long> _leaderlessSince = [];
    private HashSet<ulong> _storesWithLeader = [];

    // When the first of the probes without a response was sent.
    private long? _awaitedSince;

    public ulong Host => host;

    /// <summary>The clients' connections that are relayed to it, with their stores.</summary>
    public Dictionary<ConnectionContext, ulong> Connections { get; } = [];

    /// <summary>When it last had a replica of a store whose clients are relayed.</summary>
    public LastSeen LastNeeded { get; } = new(clock);

    public Task FirstProbe => _firstProbe.Task;

    /// <summary>Whether its release neither reports leaders nor closes connections on request.</summary>
    public bool IgnoresProbes { get; private set; }

    /// <summary>Whether it has not responded for the election timeout. The timer of a probe may be slightly early.</summary>
    public bool IsSilent => IsAwaitedFor(0.95 * electionTimeout);

    /// <summary>Whether a new connection should try it last.</summary>
    public bool IsSlow => IsAwaitedFor(electionTimeout / 4);

    public bool HasLeader(ulong store) => !IsSlow && (IgnoresProbes || _storesWithLeader.Contains(store));

    /// <summary>Whether its replica has had no leader for the election timeout, while another replica had one.</summary>
    public bool IsCutOff(ulong store) =>
        _leaderlessSince.TryGetValue(store, out var since) && clock.GetElapsedTime(since) > electionTimeout;

    public void OnProbeSent() => _awaitedSince ??= clock.GetTimestamp();

    /// <param name="response">Null if the probe has failed.</param>
    /// <param name="hasLeaderElsewhere">Whether another replica of a store has a leader. Only such time counts.</param>
    public void OnProbeEnded(PeerResponse? response, Func<ulong, bool> hasLeaderElsewhere)
    {
        if (response is not null)
        {
            _awaitedSince = null;
            IgnoresProbes = response.Relay is null;
            _storesWithLeader = [.. response.Relay?.StoresWithLeader ?? []];
            _leaderlessSince = Connections.Values.Distinct().Where(store => !HasLeader(store) && hasLeaderElsewhere(store))
                .ToDictionary(static store => store, store => _leaderlessSince.GetValueOrDefault(store, clock.GetTimestamp()));
        }

        _firstProbe.TrySetResult();
    }

    private bool IsAwaitedFor(TimeSpan time) => _awaitedSince is { } since && clock.GetElapsedTime(since) >= time;
}
