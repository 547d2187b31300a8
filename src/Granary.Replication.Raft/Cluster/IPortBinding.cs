using Granary.Replication.Raft.Network;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>How a member uses its process's peer port, and how it finds out that the others reach it there.</summary>
internal interface IPortBinding
{
    /// <summary>The time between two calls that check the connection to each member.</summary>
    TimeSpan ProbeInterval { get; }

    /// <summary>Receives the reports of connections that fail or recover.</summary>
    ILogger ConnectionLogger { get; }

    void Open();

    /// <summary>Starts to accept connections. The task completes when the engine has ended, or earlier.</summary>
    /// <param name="showReachability">Calls the leader regularly, until it is canceled.</param>
    Task Serve(PeerServer server, EngineLifetime lifetime, Func<CancellationToken, Task> showReachability);

    /// <summary>Whether another voter can connect to this member.</summary>
    /// <param name="wasCalled">Whether one has recently called this member's engine.</param>
    bool IsReached(IEnumerable<ulong> voters, bool wasCalled);

    Task Close();
}
