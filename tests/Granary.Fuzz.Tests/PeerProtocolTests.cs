using Google.Protobuf;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Fuzz.Tests;

/// <summary>No message on the peer port makes a member fail, or keeps it from starting again.</summary>
public sealed class PeerProtocolTests : IDisposable
{
    private readonly FuzzedMember _member = new();

    public void Dispose() => _member.Dispose();

    [Fact]
    public async Task Mutated_handshakes_and_arbitrary_requests_are_served_or_refused()
    {
        await _member.Start();
        await FuzzRun.Try(
            "peer connections",
            inputs: 1000,
            mutator =>
            {
                var request = FuzzedMember.Framed(WireMessages.Of(PeerRequest.Descriptor, mutator));
                return new FuzzInput(
                    "the peer port", [.. mutator.OneIn(3) ? mutator.Mutate(_member.Handshake) : _member.Handshake, .. request]);
            },
            async input =>
            {
                await _member.Send(input.Bytes);
                await _member.AssertHealthy();
            });
    }

    [Fact]
    public async Task A_member_restarts_after_any_mutated_request_of_a_leader()
    {
        var (ids, start) = (new VoterSet([_member.Hello.MemberId, 7]), new Position { Index = 1, Term = 1 });
        var state = new ClusterState { ClusterId = _member.Hello.ClusterId, Sequence = 2, Members = { new MemberRow { Id = 7 } } };
        var summary = new LogSummary { Cluster = state }.ToByteString();
        PeerRequest[] valid =
        [
            Append(EntryKind.Data, EntryPayload.OfGroup(1, [9, 9, 9], [0..1, 1..3])),
            Append(EntryKind.Data, EntryPayload.OfState(state)),
            Append(EntryKind.Voters, ids.Encode()),
            new() { Term = 2, Base = new() { Last = new() { Index = 9, Term = 2 }, Voters = { ids.Ids }, Summary = summary } },
            new() { Term = 2, PreVote = new VoteRequest { Last = start, Committed = start } },
            new() { Term = 2, Vote = new VoteRequest { Last = start } },
        ];
        await _member.Start();
        foreach (var request in valid)
        {
            await _member.Start(fromScratch: true);
            Assert.True((await _member.Call(request)).Raft.IsAccepted, $"{request}");
        }

        await FuzzRun.Try("peer requests", inputs: 100, mutator => new FuzzInput("the peer port", Mutated(mutator)), async input =>
        {
            await _member.Start(fromScratch: true);
            await _member.Send([.. _member.Handshake, .. FuzzedMember.Framed(input.Bytes)]);
            await _member.AssertHealthy();
            await _member.Start();
            await _member.AssertHealthy();
        });

        // Most changes to a whole message only break its encoding, so payloads are also changed on their own.
        byte[] Mutated(Mutator mutator) => mutator.Of(valid) is var request && request.Append?.Entries[0] is { } entry && mutator.OneIn(2)
            ? Append((EntryKind)entry.Kind, mutator.Mutate(entry.Payload.ToByteArray())).ToByteArray()
            : mutator.Mutate(request.ToByteArray(), grow: false);
    }

    [Fact]
    public Task An_arbitrary_response_is_in_range_or_counts_as_a_failure_of_its_sender() => FuzzRun.Try(
        "peer responses",
        inputs: 5000,
        static mutator => new FuzzInput("the leader", WireMessages.Of(RaftResult.Descriptor, mutator)),
        static input =>
        {
            try
            {
                var response = RaftMessages.Decode(new PeerResponse { Raft = RaftResult.Parser.ParseFrom(input.Bytes) });
                Assert.True(response.Term + 1 > 0 && response.LastPossibleMatch + 1 > 0);
            }
            catch (IOException)
            {
                // The connection is closed.
            }
        });

    [Fact]
    public async Task A_message_that_cannot_fit_into_the_journal_is_refused()
    {
        await _member.Start();
        await _member.Send([.. _member.Handshake, .. FuzzedMember.Framed([], length: 4 * FuzzedMember.MaxRecordBytes)], endsInput: false);

        var voters = new VoterSet(Enumerable.Range(1, FuzzedMember.MaxRecordBytes / sizeof(ulong)).Select(static id => (ulong)id));
        await Assert.ThrowsAnyAsync<IOException>(() => _member.Call(Append(EntryKind.Voters, voters.Encode())));
        await _member.AssertHealthy();
    }

    private static PeerRequest Append(EntryKind kind, byte[] payload) => new()
    {
        Term = 2,
        Publication = new Publication { Last = new Position { Index = 2, Term = 2 }, ReplicatedIndex = 2 },
        Append = new AppendRequest
        {
            Previous = new Position { Index = 1, Term = 1 },
            Entries = { new AppendRequest.Types.Entry { Term = 2, Kind = (int)kind, Payload = ByteString.CopyFrom(payload) } },
            CommitIndex = 2,
        },
    };
}
