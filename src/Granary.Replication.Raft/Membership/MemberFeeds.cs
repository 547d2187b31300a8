using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Startup;
using Granary.Replication.Raft.State;
using Granary.Replication.Raft.Storage;

namespace Granary.Replication.Raft.Membership;

/// <summary>What a leader sends beyond the library's replication: the log to members that are not voters, and each publication to those that are.</summary>
internal sealed class MemberFeeds(
    RaftOptions options,
    RaftLog log,
    ClusterView view,
    LeaderNews news,
    NetworkTransport transport,
    EngineOutcome outcome,
    RaftTerm term,
    CancellationToken over) : IAsyncDisposable
{
    private readonly Dictionary<ulong, Task> _feeds = [];

    /// <summary>Starts the feeds of new members, and publishes how far all members have the log.</summary>
    public void Update()
    {
        var replicated = log.CommitIndex;
        var others = view.Known.Members.Where(row => row.Id != options.MemberId);
        foreach (var row in others.Where(row => row.HasStarted() || log.Voters.Ids.Contains(row.Id)))
        {
            // A witness that was down continues from any base.
            replicated = row.IsWitness && !term.IsActive(row.Id) ? replicated : Math.Min(replicated, term.MatchOf(row.Id));
            if (!_feeds.ContainsKey(row.Id))
            {
                _feeds[row.Id] = outcome.Run(_ => Feed(row.Id));
            }
        }

        news.Publish(0, 0, replicated, SecuredIndex());
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_feeds.Values);

    // An entry survives the loss of any minority without the witnesses if a quorum of full voters has it, or all of them if they are fewer.
    private long SecuredIndex()
    {
        var (commit, voters, state) = (log.CommitIndex, log.Voters.Ids, view.Known);
        return voters.Where(id => state.Find(id) is not { IsWitness: true })
            .Select(id => id == options.MemberId ? commit : Math.Min(commit, term.MatchOf(id)))
            .OrderDescending()
            .Take((voters.Count / 2) + 1)
            .LastOrDefault();
    }

    private async Task Feed(ulong id)
    {
        var times = options.Times;
        var learner = term.FeedOf(id);
        while (!over.IsCancellationRequested && view.Known.Find(id) is not null)
        {
            var published = news.NextPublication;
            try
            {
                if (log.Voters.Ids.Contains(id))
                {
                    await (term.IsActive(id) ? transport.Announce(id, times.ElectionTimeout, over) : Task.CompletedTask);
                }
                else if (await learner.Send(over))
                {
                    continue;
                }
                else if (term.MatchOf(id) < log.Base.Index)
                {
                    // The member is fetching a snapshot, and needs only heartbeats.
                    published = Task.Delay(times.HeartbeatInterval, over);
                }
            }
            catch (Exception exception) when (PeerConnection.IsFailure(exception))
            {
                published = Task.Delay(times.HeartbeatInterval, over);
            }

            await published.WaitAsync(times.HeartbeatInterval, over).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
