using Granary.Replication.Raft.Network;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Raft.Cluster;

/// <summary>A named store uses the default store's port, its probes, and its reports of members that are down.</summary>
internal sealed class SharedPortBinding(PeerPort port, ulong clusterId, IReplicaHost host) : IPortBinding
{
    // The catalog notifies a replica of its removal, so these probes only keep the connections ready.
    public TimeSpan ProbeInterval => TimeSpan.FromSeconds(20);

    public ILogger ConnectionLogger => NullLogger.Instance;

    public void Open()
    {
        // The default store has opened the port.
    }

    public Task Serve(PeerServer server, EngineLifetime lifetime, Func<CancellationToken, Task> showReachability)
    {
        port.Named.Add(clusterId, server, lifetime.Ended);
        return Task.CompletedTask;
    }

    public bool IsReached(IEnumerable<ulong> voters, bool wasCalled) => voters.Any(host.IsReachedBy);

    public Task Close() => port.Named.Remove(clusterId);
}
