using Google.Protobuf;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>Converts Raft's requests and responses to and from the messages of the peer protocol.</summary>
internal static class RaftMessages
{
    public static PeerRequest Encode(RaftRequest request)
    {
        var message = new PeerRequest { Term = request.Term.Value };
        switch (request)
        {
            case RaftRequest.Append append:
                message.Append = new AppendRequest
                {
                    Previous = At(append.PreviousIndex, append.PreviousTerm),
                    Entries = { append.Entries.Select(Encode) },
                    CommitIndex = append.CommitIndex.Value,
                };
                break;
            case RaftRequest.Ping:
                message.Ping = new Empty();
                break;
            case RaftRequest.PreVote vote:
                var committed = At(vote.Committed.Index, vote.Committed.Term);
                message.PreVote = new VoteRequest { Last = At(vote.LastIndex, vote.LastTerm), Committed = committed };
                break;
            case RaftRequest.Vote vote:
                message.Vote = new VoteRequest { Last = At(vote.LastIndex, vote.LastTerm) };
                break;
            case RaftRequest.Snapshot { Base: var last }:
                var summary = UnsafeByteOperations.UnsafeWrap(last.Summary);
                message.Base = new BaseRequest { Last = At(last.Index, last.Term), Voters = { last.Voters.Ids }, Summary = summary };
                break;
            default:
                message.Resigned = new ResignedRequest { Successor = ((RaftRequest.Resigned)request).Successor };
                break;
        }

        return message;
    }

    /// <summary>Returns null if the message is not a Raft request.</summary>
    public static RaftRequest? Decode(ulong from, PeerRequest message)
    {
        var term = new TermNumber(message.Term);
        switch (message)
        {
            case { Append: { } append }:
                IReadOnlyList<RaftEntry> entries = [.. append.Entries.Select(Decode)];
                var commitIndex = new RaftIndex(append.CommitIndex);
                return new RaftRequest.Append(from, term, IndexOf(append.Previous), TermOf(append.Previous), entries, commitIndex);
            case { Ping: not null }:
                return new RaftRequest.Ping(from);
            case { PreVote: { } vote }:
                var committed = (IndexOf(vote.Committed), TermOf(vote.Committed));
                return new RaftRequest.PreVote(from, term, IndexOf(vote.Last), TermOf(vote.Last), committed);
            case { Vote: { } vote }:
                return new RaftRequest.Vote(from, term, IndexOf(vote.Last), TermOf(vote.Last));
            case { Base: { } sent }:
                var voters = new VoterSet(sent.Voters);
                var snapshot = new SnapshotMetadata(IndexOf(sent.Last), TermOf(sent.Last), voters) { Summary = sent.Summary.Memory };
                return new RaftRequest.Snapshot(from, term, snapshot);
            case { Resigned: { } resigned }:
                return new RaftRequest.Resigned(from, term, resigned.Successor);
            default:
                return null;
        }
    }

    public static PeerResponse Encode(RaftResponse response) => new()
    {
        Raft = new RaftResult
        {
            Term = response.Term.Value,
            IsAccepted = response.IsAccepted,
            LastPossibleMatch = response.LastPossibleMatch.Value,
            Committed = response.Committed == default ? null : At(response.Committed.Index, response.Committed.Term),
        },
    };

    public static RaftResponse Decode(PeerResponse? message)
    {
        if (message?.Raft is not { } result || !MessageChecks.IsValid(result))
        {
            throw new IOException("The member cannot handle the request now.");
        }

        var committed = result.Committed is { } entry ? (IndexOf(entry), TermOf(entry)) : default;
        return new RaftResponse(new TermNumber(result.Term), result.IsAccepted, new RaftIndex(result.LastPossibleMatch), committed);
    }

    public static RaftEntry Decode(AppendRequest.Types.Entry entry) =>
        new(new TermNumber(entry.Term), (EntryKind)entry.Kind, entry.Payload.Memory);

    private static AppendRequest.Types.Entry Encode(RaftEntry entry) =>
        new() { Term = entry.Term.Value, Kind = (int)entry.Kind, Payload = UnsafeByteOperations.UnsafeWrap(entry.Payload) };

    private static Position At(RaftIndex index, TermNumber term) => new() { Index = index.Value, Term = term.Value };

    private static RaftIndex IndexOf(Position position) => new(position.Index);

    private static TermNumber TermOf(Position position) => new(position.Term);
}
