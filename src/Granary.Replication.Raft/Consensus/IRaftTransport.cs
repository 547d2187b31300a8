namespace Granary.Replication.Raft.Consensus;

/// <summary>Carries requests to other members. It may lose, delay, duplicate and reorder them, but a response must belong to its request.</summary>
public interface IRaftTransport
{
    /// <summary>Sends a request, and returns its response. Any exception means that the member is unavailable.</summary>
    Task<RaftResponse> Send(ulong member, RaftRequest request, CancellationToken cancellationToken);
}
