using System.Collections.Concurrent;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Network;

/// <summary>Carries Raft's requests over the peer protocol. A leader's requests also carry its publication.</summary>
internal sealed class NetworkTransport(PeerClient client, PublishedIndex published) : IRaftTransport
{
    // The last published entry that each member was sent.
    private readonly ConcurrentDictionary<ulong, long> _announced = new();

    public async Task<RaftResponse> Send(ulong member, RaftRequest request, CancellationToken cancellationToken)
    {
        var message = RaftMessages.Encode(request);
        if (request is RaftRequest.Append or RaftRequest.Snapshot)
        {
            message.Publication = published.Publication;
            message.CommitSpans = published.EncodedSpans;
            _announced[member] = message.Publication.Last.Index;
        }

        return RaftMessages.Decode(request is RaftRequest.Append { IsPipelined: true }
            ? await client.CallInOrder(member, message, cancellationToken)
            : await client.Call(member, message, cancellationToken));
    }

    /// <summary>Sends the publication on its own, unless a request has carried it. The next heartbeat repeats it, so a failure is ignored.</summary>
    public async Task Announce(ulong member, TimeSpan timeout, CancellationToken cancellationToken)
    {
        var publication = published.Publication;
        if (_announced.GetValueOrDefault(member) < publication.Last.Index)
        {
            _announced[member] = publication.Last.Index;
            var message = new PeerRequest { Publication = publication, CommitSpans = published.EncodedSpans };
            await client.TryCall(member, message, timeout, cancellationToken);
        }
    }
}
