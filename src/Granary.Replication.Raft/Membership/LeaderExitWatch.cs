using System.Threading.Channels;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.State;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Membership;

/// <summary>Notices that the leader's process has exited: its connections close, and it responds on no new one.</summary>
internal sealed class LeaderExitWatch(RaftNode node, LeaderNews news, PeerClient client, PeerGate gate)
{
    private readonly Channel<LeaderNews.Contact> _suspected =
        Channel.CreateBounded<LeaderNews.Contact>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    public void OnClosed(ulong member)
    {
        if (news.Leader is { HasResigned: false } leader && leader.MemberId == member && gate.NeedsNoLease(member))
        {
            _suspected.Writer.TryWrite(leader);
        }
    }

    public async Task Run(CancellationToken stopping)
    {
        await foreach (var leader in _suspected.Reader.ReadAllAsync(stopping))
        {
            // The first request may use an idle connection that was reset too.
            if (await IsGone(leader, stopping) && await IsGone(leader, stopping))
            {
                await node.Replace(leader.MemberId, leader.Term, stopping);
            }
        }
    }

    private async Task<bool> IsGone(LeaderNews.Contact leader, CancellationToken stopping) =>
        news.Leader == leader && await client.StatusOf(leader.MemberId, stopping) is null;
}
