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
        MessageChecks.Validate(request, member.Identity.Cluster.ClusterId, member.Log.MaxPayloadBytes);
        member.Leadership.LastReached.Note();
        if (request.Publication is { Last: { } last } publication)
        {
            member.News.Publish(last.Index, last.Term, publication.ReplicatedIndex, publication.SecuredIndex);

            // Not awaited, because it may wait for the disk. The journal reports its own failure.
            _ = member.News.Deliver(stopping);
        }

        var response = request.BodyCase switch
        {
            // A request of a newer release also has no known body, and gets an empty response.
            PeerRequest.BodyOneofCase.None => request.Publication is null ? new PeerResponse() : null,
            PeerRequest.BodyOneofCase.Status => new PeerResponse { Status = new MemberStatus { IsReady = member.Leadership.IsReady, Silo = member.Silo } },
            PeerRequest.BodyOneofCase.ReadState or PeerRequest.BodyOneofCase.SwapState => new PeerResponse { State = await member.Leadership.Handle(request).WaitAsync(stopping) },
            PeerRequest.BodyOneofCase.Discover => new PeerResponse { State = await Discover() },
            PeerRequest.BodyOneofCase.Chunk => new PeerResponse { Chunk = await member.Sender.Read(from, request.Chunk) },
            _ => await Handle(RaftMessages.Decode(from, request)!, stopping),
        };
        response?.WitnessLog = member.OwnWitnessLog;
        return response;
    }

    private async Task<PeerResponse> Handle(RaftRequest request, CancellationToken stopping)
    {
        var isFromLeader = request is RaftRequest.Append or RaftRequest.Snapshot or RaftRequest.Resigned && request.Term >= member.Log.Term;
        if (isFromLeader)
        {
            member.News.RecordRequest(request.From, request.Term, hasResigned: request is RaftRequest.Resigned);
            member.OnHeartbeat?.Invoke(request.Term);
        }

        if (request is RaftRequest.Append { Entries.Count: > 0 } append && member.Admission.Refuses(append))
        {
            return RaftMessages.Encode(await Refuse(append, stopping));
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

    // The request still counts as a heartbeat: a leader that needs this member keeps its lease and retries, and the commit index arrives.
    private async Task<RaftResponse> Refuse(RaftRequest.Append append, CancellationToken stopping)
    {
        var response = await node.Handle(append with { Entries = [] }).WaitAsync(stopping);
        member.News.Wake();

        // The leader retries immediately.
        await Task.Delay(member.Options.Times.HeartbeatInterval / 2, stopping);
        return response.IsAccepted ? response with { IsAccepted = false, LastPossibleMatch = append.PreviousIndex } : response;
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
