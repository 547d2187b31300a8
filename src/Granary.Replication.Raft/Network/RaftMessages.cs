using Google.Protobuf;
using Granary.Replication.Raft.Storage;
using Granary.Replication.Raft.Transport;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>Converts Raft's requests and responses to and from the messages of the peer protocol.</summary>
internal static class RaftMessages
{
    public static PeerRequest Encode(RaftRequest request)
    {
        var message = request switch
        {
            RaftRequest.Ping => new PeerRequest { Ping = new Empty() },
            RaftRequest.PreVote vote => new PeerRequest { PreVote = new VoteRequest { Last = At(vote.LastIndex, vote.LastTerm), Committed = At(vote.Committed.Index, vote.Committed.Term) } },
            RaftRequest.Vote vote => new PeerRequest { Vote = new VoteRequest { Last = At(vote.LastIndex, vote.LastTerm) } },
            RaftRequest.Append append => new PeerRequest
            {
                Append = new AppendRequest { Previous = At(append.PreviousIndex, append.PreviousTerm), Entries = { append.Entries.Select(Encode) }, CommitIndex = append.CommitIndex },
            },
            RaftRequest.Snapshot { Base: var last } => new PeerRequest
            {
                Base = new BaseRequest { Last = At(last.Index, last.Term), Voters = { last.Voters.Ids }, Summary = UnsafeByteOperations.UnsafeWrap(last.Summary) },
            },
            _ => new PeerRequest { Resigned = new ResignedRequest { Successor = ((RaftRequest.Resigned)request).Successor } },
        };
        message.Term = request.Term;
        return message;
    }

    /// <summary>Returns null if the message is not a Raft request.</summary>
    public static RaftRequest? Decode(ulong from, PeerRequest message) => message switch
    {
        { Append: { } append } => new RaftRequest.Append(from, message.Term, append.Previous.Index, append.Previous.Term, [.. append.Entries.Select(Decode)], append.CommitIndex),
        { Ping: not null } => new RaftRequest.Ping(from),
        { PreVote: { } vote } => new RaftRequest.PreVote(from, message.Term, vote.Last.Index, vote.Last.Term, (vote.Committed.Index, vote.Committed.Term)),
        { Vote: { } vote } => new RaftRequest.Vote(from, message.Term, vote.Last.Index, vote.Last.Term),
        { Base: { } last } => new RaftRequest.Snapshot(from, message.Term, new LogBase(last.Last.Index, last.Last.Term, new VoterSet(last.Voters)) { Summary = last.Summary.Memory }),
        { Resigned: { } resigned } => new RaftRequest.Resigned(from, message.Term, resigned.Successor),
        _ => null,
    };

    public static PeerResponse Encode(RaftResponse response) => new()
    {
        Raft = new RaftResult
        {
            Term = response.Term,
            IsAccepted = response.IsAccepted,
            LastPossibleMatch = response.LastPossibleMatch,
            Committed = response.Committed == default ? null : At(response.Committed.Index, response.Committed.Term),
        },
    };

    public static RaftResponse Decode(PeerResponse? message) => message?.Raft is { } result && MessageChecks.IsValid(result)
        ? new RaftResponse(result.Term, result.IsAccepted, result.LastPossibleMatch, result.Committed is { } committed ? (committed.Index, committed.Term) : default)
        : throw new IOException("The member cannot handle the request now.");

    private static Position At(long index, long term) => new() { Index = index, Term = term };

    private static AppendRequest.Types.Entry Encode(RaftEntry entry) => new() { Term = entry.Term, Kind = (int)entry.Kind, Payload = UnsafeByteOperations.UnsafeWrap(entry.Payload) };

    public static RaftEntry Decode(AppendRequest.Types.Entry entry) => new(entry.Term, (EntryKind)entry.Kind, entry.Payload.Memory);
}
