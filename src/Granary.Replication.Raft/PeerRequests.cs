using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Transport;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft;

/// <summary>Passes each request of another member to the part that handles it.</summary>
internal sealed class PeerRequests(RaftMember member, RaftNode node)
{
    /// <returns>Null for a request that has no response.</returns>
    public async Task<PeerResponse?> Handle(ulong from, PeerRequest request, CancellationToken stopping)
    {
        member.Leadership.LastReached.Note();
        if (request.Publication is { Last: { } last } publication)
        {
            member.News.Publish(last.Index, last.Term, publication.ReplicatedIndex);

            // Not awaited, because it may wait for the disk. The journal reports its own failure.
            _ = member.News.Deliver(stopping);
        }

        return request.BodyCase switch
        {
            // A request of a newer release also has no known body, and gets an empty response.
            PeerRequest.BodyOneofCase.None => request.Publication is null ? new PeerResponse() : null,
            PeerRequest.BodyOneofCase.Status => new PeerResponse { Status = new MemberStatus { IsReady = member.Leadership.IsReady, Silo = member.Silo } },
            PeerRequest.BodyOneofCase.ReadState or PeerRequest.BodyOneofCase.SwapState => new PeerResponse { State = await member.Leadership.Handle(request).WaitAsync(stopping) },
            PeerRequest.BodyOneofCase.Discover => new PeerResponse { State = await Discover() },
            PeerRequest.BodyOneofCase.Chunk => new PeerResponse { Chunk = await member.Sender.Read(from, request.Chunk) },
            _ => await Handle(RaftMessages.Decode(from, request)!, stopping),
        };
    }

    private async Task<PeerResponse> Handle(RaftRequest request, CancellationToken stopping)
    {
        var isFromLeader = request is RaftRequest.Append or RaftRequest.Snapshot or RaftRequest.Resigned && request.Term >= member.Log.Term;
        if (isFromLeader)
        {
            member.News.Heard(request.From, request.Term, hasResigned: request is RaftRequest.Resigned);
            member.OnHeartbeat?.Invoke(request.Term);
        }

        if (request is RaftRequest.Append { Entries.Count: > 0 } append && member.Trimmer.IsOverfull)
        {
            // The commit index is still needed: without it, a member that has restarted could apply and trim nothing.
            await node.Handle(append with { Entries = [] }).WaitAsync(stopping);
            member.News.Wake();
            return new PeerResponse();
        }

        var response = await node.Handle(request).WaitAsync(stopping);
        if (isFromLeader)
        {
            if (request is RaftRequest.Append && response.IsAccepted)
            {
                member.News.LastMatch.Note();
            }

            // The publication may have overtaken its entries.
            _ = member.News.Deliver(stopping);
        }

        return RaftMessages.Encode(response);
    }

    private async Task<StateResult> Discover()
    {
        try
        {
            return await member.State.Read(member.Options.Times.HeartbeatInterval);
        }
        catch (Exception exception) when (exception is EngineUnavailableException or EngineFailedException)
        {
            return new StateResult { Cluster = member.View.Latest };
        }
    }
}
