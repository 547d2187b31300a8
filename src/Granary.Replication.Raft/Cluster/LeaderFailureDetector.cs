using System.Threading.Channels;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>A follower's checks of its leader. They start an election sooner than the library's random timer would.</summary>
internal sealed class LeaderFailureDetector(RaftNode node, LeaderContact contact, PeerClient client, PeerGate gate, ClusterTimes times)
{
    private readonly Channel<LeaderContact.Sender> _suspected =
        Channel.CreateBounded<LeaderContact.Sender>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    public void OnClosed(ulong member)
    {
        if (contact.Leader is { HasResigned: false } leader && leader.MemberId == member && gate.NeedsNoLease(member))
        {
            _suspected.Writer.TryWrite(leader);
        }
    }

    /// <summary>Notices that the leader's process has exited: its connections close, and it responds on no new one.</summary>
    public async Task ReplaceIfExited(CancellationToken stopping)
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

    /// <summary>Campaigns as soon as the leader has sent nothing for the election timeout.</summary>
    public async Task ReplaceIfSilent(CancellationToken stopping)
    {
        while (true)
        {
            var left = contact.LastRequest.RemainderOf(times.ElectionTimeout);
            await Task.Delay(left > TimeSpan.Zero ? left + TimeSpan.FromMilliseconds(1) : times.ElectionTimeout / 2, stopping);
            if (left > TimeSpan.Zero && !contact.LastRequest.IsWithin(times.ElectionTimeout))
            {
                var leader = contact.Leader;
                await node.CampaignInTurn(leader.MemberId, leader.Term, stopping);
            }
        }
    }

    /// <summary>Calls the leader regularly. A leader that hears no such call hands over, because it gets no forwarded writes.</summary>
    public async Task ShowReachability(Func<bool> isVoter, CancellationToken stopping)
    {
        // The leader waits for its own election timeout, which may be shorter than this member's.
        var interval = Math.Min(3 * times.HeartbeatInterval.Ticks, times.ElectionTimeout.Ticks / 3);
        using var timer = new PeriodicTimer(TimeSpan.FromTicks(interval), CoarseClock.Instance);
        var called = 0UL;
        var call = Task.CompletedTask;
        while (await timer.WaitForNextTickAsync(stopping))
        {
            // A call to the previous leader may wait for a whole timeout, and must not delay the first one to its successor.
            if (isVoter() && contact.LastRequest.IsWithin(times.ElectionTimeout / 2)
                && (call.IsCompleted || called != contact.Leader.MemberId))
            {
                called = contact.Leader.MemberId;
                call = client.StatusOf(called, stopping);
            }
        }
    }

    private async Task<bool> IsGone(LeaderContact.Sender leader, CancellationToken stopping) =>
        contact.Leader == leader && await client.StatusOf(leader.MemberId, stopping) is null;
}
