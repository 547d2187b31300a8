using Granary.Replication.Raft.Network;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The default store opens and closes the peer port, and checks the connections between the processes.</summary>
internal sealed class OwnPortBinding(PeerPort port, ILogger logger) : IPortBinding
{
    public TimeSpan ProbeInterval => TimeSpan.FromSeconds(1);

    public ILogger ConnectionLogger => logger;

    public void Open() => port.Open();

    public Task Serve(PeerServer server, EngineLifetime lifetime, Func<CancellationToken, Task> showReachability)
    {
        port.Start(server);
        return lifetime.Run(showReachability);
    }

    public bool IsReached(IEnumerable<ulong> voters, bool wasCalled) => wasCalled;

    public Task Close() => port.Close();
}
