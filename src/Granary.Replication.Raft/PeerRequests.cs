using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft;

/// <summary>Passes each request of another member to the part that handles it.</summary>
internal sealed class PeerRequests(
    ulong clusterId,
    ClusterTimes times,
    RaftLog log,
    RaftNode node,
    PublishedIndex published,
    LeaderContact contact,
    RaftLeader raftLeader,
    VoteRelease voteRelease,
    Func<Task<StateResult>> discover,
    ReplicaSender sender,
    LogAdmission admission,
    PeerPort port,
    Func<ulong, MemberStatus> status)
{
    /// <returns>Null for a request that has no response.</returns>
    public async Task<PeerResponse?> Handle(ulong from, PeerRequest request, CancellationToken stopping)
    {
        MessageChecks.Validate(request, clusterId, log.MaxPayloadBytes);
        if (log.Voters.Ids.Contains(from))
        {
            raftLeader.LastReached.Mark();
        }

        if (request.Publication is { Last: not null } publication)
        {
            published.Spans?.Import(request.CommitSpans.Span);
            published.Learn(publication);

            // Not awaited, because it may wait for the disk. The journal reports its own failure.
            _ = published.Deliver(stopping);
        }

        var response = request.BodyCase switch
        {
            // A request of a newer release also has no known body, and gets an empty response.
            PeerRequest.BodyOneofCase.None => request.Publication is null ? new PeerResponse() : null,
            PeerRequest.BodyOneofCase.Status => new PeerResponse { Status = status(from) },
            PeerRequest.BodyOneofCase.Host => new PeerResponse { Host = port.Hosting?.Report(request.Host) },
            PeerRequest.BodyOneofCase.Relay => new PeerResponse { Relay = port.Hosting?.Probe(from, request.Relay) ?? new() },
            PeerRequest.BodyOneofCase.TakeOver => Yield(from),
            PeerRequest.BodyOneofCase.ReleaseVote => new PeerResponse { VoteRelease = await voteRelease.Handle(from, stopping) },
            PeerRequest.BodyOneofCase.ReadState or PeerRequest.BodyOneofCase.SwapState =>
                new PeerResponse { State = await raftLeader.Handle(request).WaitAsync(stopping) },
            PeerRequest.BodyOneofCase.Discover => new PeerResponse { State = await discover() },
            PeerRequest.BodyOneofCase.Chunk => new PeerResponse { Chunk = await sender.Read(from, request.Chunk) },
            _ => await Handle(RaftMessages.Decode(from, request)!, stopping),
        };
        response?.WitnessLog = admission.WitnessLog;
        return response;
    }

    private PeerResponse Yield(ulong voter)
    {
        raftLeader.Yield(voter);
        return new PeerResponse();
    }

    private async Task<PeerResponse> Handle(RaftRequest request, CancellationToken stopping)
    {
        var isFromLeader = request is RaftRequest.Append or RaftRequest.Snapshot or RaftRequest.Resigned && request.Term >= log.Term;
        if (isFromLeader)
        {
            contact.RecordRequest(request.From, request.Term, hasResigned: request is RaftRequest.Resigned);
        }

        if (request is RaftRequest.Append { Entries.Count: > 0 } append && admission.Refuses(append))
        {
            return RaftMessages.Encode(await Refuse(append, stopping));
        }

        var response = await node.Handle(request).WaitAsync(stopping);
        if (isFromLeader)
        {
            if (request is RaftRequest.Append && response.IsAccepted)
            {
                contact.LastMatch.Mark();
            }

            // The publication may have overtaken its entries.
            _ = published.Deliver(stopping);
        }

        return RaftMessages.Encode(response);
    }

    // The request still counts as a heartbeat: a leader that needs this member keeps its lease and retries, and the commit index arrives.
    private async Task<RaftResponse> Refuse(RaftRequest.Append append, CancellationToken stopping)
    {
        var response = await node.Handle(append with { Entries = [] }).WaitAsync(stopping);
        published.Wake();

        // The leader retries immediately.
        await Task.Delay(times.HeartbeatInterval / 2, stopping);
        return response.IsAccepted ? response with { IsAccepted = false, LastPossibleMatch = append.PreviousIndex } : response;
    }
}
