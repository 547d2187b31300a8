using Granary.Replication;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Microsoft.AspNetCore.Connections;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>Relays the clients of stores that are not open here to members that have them. It is thread-safe.</summary>
/// <remarks>
/// A relay copies bytes, so it can neither move a connection nor send GOAWAY. It probes the members with a relayed store's replicas, and:
/// <list type="number">
/// <item>gives a new connection to the least used one whose replica has a leader;</item>
/// <item>cuts the connections to a member that is silent for the election timeout, if another responds;</item>
/// <item>asks a member to close its connections gracefully if only other replicas have a leader, or if this member stops.</item>
/// </list>
/// </remarks>
internal sealed class ClientRelays(StoreEnvironment environment)
{
    private const int ProbesPerElectionTimeout = 10;

    // Short connections then need not wait for a first probe.
    private static readonly TimeSpan IdleTime = TimeSpan.FromSeconds(10);

    // The target first ends the streams, and waits for their clients.
    private static readonly TimeSpan CloseTimeout = ReplicaClients.CloseTimeout + TimeSpan.FromSeconds(2);

    private readonly TimeSpan _electionTimeout = environment.Options.Times.ElectionTimeout;
    private readonly Lock _gate = new();
    private readonly Dictionary<ulong, RelayTarget> _targets = [];
    private readonly TaskCompletionSource _closed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Signal _closing = new();
    private volatile int _count;
    private bool _isClosing;

    public int Count => _count;

    private StoreCatalog Catalog => environment.Catalog;

    /// <summary>Relays a connection until it ends. Returns false, without having touched it, if no member accepts it.</summary>
    public async Task<bool> TryRelay(ConnectionContext connection, RelayedClient client, StoreRow store)
    {
        var untried = TargetsOf(store);
        await Task.WhenAll(untried.Select(static target => target.FirstProbe)).WaitAsync(_electionTimeout / 4)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        while (Assign(connection, store, untried) is { } target)
        {
            try
            {
                using var peer = await Catalog.Relay(target.Host, client, connection.ConnectionClosed);
                if (peer is not null)
                {
                    await ByteRelay.Run(connection.Transport, peer, connection.ConnectionClosed);
                    return true;
                }
            }
            finally
            {
                Release(connection, target);
            }
        }

        return false;
    }

    /// <summary>Accepts no further connections, and lets the calls in flight finish.</summary>
    public async Task Close()
    {
        lock (_gate)
        {
            _isClosing = true;
            CompleteIfClosed();
        }

        _closing.Notify();
        await _closed.Task.WaitAsync(CloseTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        List<ConnectionContext> remaining;
        lock (_gate)
        {
            remaining = [.. _targets.Values.SelectMany(static target => target.Connections.Keys)];
        }

        remaining.ForEach(static connection => connection.Abort());
    }

    // Also starts or prolongs their probes.
    private List<RelayTarget> TargetsOf(StoreRow store)
    {
        List<RelayTarget> targets = [];
        lock (_gate)
        {
            foreach (var replica in store.Voters().Where(replica => replica.Host != Catalog.Host))
            {
                if (!_targets.TryGetValue(replica.Host, out var target))
                {
                    target = _targets[replica.Host] = new RelayTarget(replica.Host, _electionTimeout, TimeProvider.System);

                    // Not awaited: it ends when the target is not needed, or after the last connection of a stopping member.
                    _ = Task.Run(() => Probe(target));
                }

                target.LastNeeded.Mark();
                targets.Add(target);
            }
        }

        return targets;
    }

    // Without a leader, a replica still serves its status, snapshots and serializable reads.
    private RelayTarget? Assign(ConnectionContext connection, StoreRow store, List<RelayTarget> untried)
    {
        lock (_gate)
        {
            var best = untried.Where(target => !_isClosing && !target.IsSilent && _targets.ContainsValue(target)).MinBy(target => (
                target.IsSlow,
                !target.HasLeader(store.Id),
                store.PlannedOn(target.Host) is null,
                target.Connections.Count,
                Random.Shared.Next()));
            if (best is not null)
            {
                untried.Remove(best);
                best.Connections.Add(connection, store.Id);
                _count++;
            }

            return best;
        }
    }

    private void Release(ConnectionContext connection, RelayTarget target)
    {
        lock (_gate)
        {
            target.Connections.Remove(connection);
            _count--;
            CompleteIfClosed();
        }
    }

    private void CompleteIfClosed()
    {
        if (_isClosing && _count == 0)
        {
            _closed.TrySetResult();
        }
    }

    private async Task Probe(RelayTarget target)
    {
        for (var closing = _closing.Next; NextProbe(target) is { } probe; closing = _closing.Next)
        {
            var response = await Catalog.Probe(target.Host, probe);
            FindBroken(target, response).ForEach(static connection => connection.Abort());
            await closing.WaitAsync(_electionTimeout / ProbesPerElectionTimeout).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private RelayProbe? NextProbe(RelayTarget target)
    {
        lock (_gate)
        {
            if (_closed.Task.IsCompleted || (target.Connections.Count == 0 && !target.LastNeeded.IsWithin(IdleTime)))
            {
                _targets.Remove(target.Host);
                return null;
            }

            target.OnProbeSent();
            var stores = target.Connections.Values.Distinct();
            return new RelayProbe { ClosingStores = { stores.Where(store => _isClosing || target.IsCutOff(store)) } };
        }
    }

    // Records a probe's outcome, and returns the connections to cut.
    private List<ConnectionContext> FindBroken(RelayTarget target, PeerResponse? response)
    {
        var state = Catalog.State;
        var isReached = Catalog.IsReachedBy(target.Host);
        lock (_gate)
        {
            var relayed = target.Connections.Values.ToHashSet();
            var replicas = state.Stores.Where(store => relayed.Contains(store.Id)).ToDictionary(static store => store.Id, TargetsOf);
            target.OnProbeEnded(response, store => HasOther(store, other => !other.IgnoresProbes && other.HasLeader(store)));
            return [.. target.Connections.Where(one => IsBroken(one.Value)).Select(static one => one.Key)];

            // With no other replica to go to, a client gains nothing from an early end.
            bool IsBroken(ulong store) => target.IsSilent
                ? _isClosing || !isReached || HasOther(store, static other => !other.IsSlow)
                : _isClosing && target.IgnoresProbes;

            bool HasOther(ulong store, Func<RelayTarget, bool> holds) =>
                replicas.TryGetValue(store, out var all) && all.Exists(other => other != target && holds(other));
        }
    }
}
