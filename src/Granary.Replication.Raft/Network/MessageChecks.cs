using Google.Protobuf;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>Checks the form of a message before it has any effect. A malformed entry in the journal would fail every later start.</summary>
/// <remarks>A member is trusted beyond that: Raft does not tolerate one that lies in well-formed messages.</remarks>
internal static class MessageChecks
{
    // Terms and indexes stay far enough below the largest number that no arithmetic on them overflows.
    private const long MaxCounter = long.MaxValue / 2;

    /// <exception cref="InvalidMessageException">The request is malformed.</exception>
    public static void Validate(PeerRequest request, ulong clusterId, int maxPayloadBytes)
    {
        try
        {
            var isValid = IsCounter(request.Term) && (request.Publication is null || IsValid(request.Publication.Last)) && request switch
            {
                { Append: { } append } => IsValid(append, request.Term, maxPayloadBytes),
                { PreVote: { } vote } => IsValid(vote.Last) && IsValid(vote.Committed),
                { Vote: { } vote } => IsValid(vote.Last),
                { Base: { } last } => IsValid(last.Last) && last.Last.Term <= request.Term && last.Voters.Count > 0
                    && last.CalculateSize() < MessageLimits.StateBytes
                    && LogSummary.Parser.ParseFrom(last.Summary).Cluster?.ClusterId == clusterId,
                { SwapState: { } state } => state.ClusterId == clusterId,
                { Host.Cluster: { } state } => state.ClusterId == clusterId && state.Members.Count > 0,
                _ => true,
            };
            if (!isValid)
            {
                throw new InvalidMessageException($"its {request.BodyCase} message has a field that is missing or out of range");
            }
        }
        catch (Exception exception) when (exception is InvalidDataException or InvalidProtocolBufferException)
        {
            throw new InvalidMessageException(exception.Message);
        }
    }

    public static bool IsValid(RaftResult result) => IsCounter(result.Term) && IsCounter(result.LastPossibleMatch);

    private static bool IsCounter(long value) => value is >= 0 and <= MaxCounter;

    private static bool IsValid(Position? position) => position is not null && IsCounter(position.Index) && IsCounter(position.Term);

    private static bool IsValid(AppendRequest append, long term, int maxPayloadBytes) =>
        IsValid(append.Previous) && IsCounter(append.CommitIndex) && append.Entries.All(entry =>
            IsCounter(entry.Term) && entry.Term <= term && entry.Payload.Length <= maxPayloadBytes && HasValidPayload(entry));

    private static bool HasValidPayload(AppendRequest.Types.Entry message)
    {
        var entry = RaftMessages.Decode(message);
        if (message.Kind != (int)EntryKind.Data)
        {
            return message.Kind == (int)EntryKind.Voters && !VoterSet.Decode(entry.Payload.Span).Ids.IsEmpty;
        }

        if (EntryPayload.GroupOf(entry) is not var (first, last))
        {
            return entry.Payload.IsEmpty || EntryPayload.StateOf(entry) is { Members.Count: > 0 };
        }

        var count = 0;
        for (var records = EntryPayload.RecordsOf(entry); !records.IsAtEnd; count++)
        {
            records.LengthAndBytes();
        }

        return IsCounter(first.Value) && count > 0 && last == first + count - 1;
    }
}
