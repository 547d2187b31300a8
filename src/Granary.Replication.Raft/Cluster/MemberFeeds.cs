using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>What a leader sends beyond the library's replication: the log to members that are not voters, and each publication to those that are.</summary>
internal sealed class MemberFeeds(
    RaftOptions options,
    RaftLog log,
    ClusterView view,
    PublishedIndex published,
    NetworkTransport transport,
    EngineLifetime lifetime,
    RaftTerm term,
    CancellationToken termEnded) : IAsyncDisposable
{
    private readonly Dictionary<ulong, Task> _feeds = [];

    /// <summary>Starts the feeds of new members, and publishes how far all members have the log.</summary>
    public void Update()
    {
        var state = view.Known;
        foreach (var row in Receivers(options.MemberId, log, state).Where(row => !_feeds.ContainsKey(row.Id)))
        {
            _feeds[row.Id] = lifetime.Run(_ => Feed(row.Id));
        }

        PublishProgress(options.MemberId, log, state, term, published);
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_feeds.Values);

    /// <summary>Publishes the indexes up to which the members may trim their logs.</summary>
    internal static void PublishProgress(ulong leader, RaftLog log, ClusterState state, RaftTerm term, PublishedIndex published)
    {
        // A witness that was down continues from any base.
        var matches = Receivers(leader, log, state).Where(row => !row.IsWitness || term.IsActive(row.Id))
            .Select(row => term.TrimmableIndex(row.Id));
        published.PublishProgress(matches.Append(log.CommitIndex).Min(), SecuredIndex(leader, log, state, term));
    }

    /// <summary>The other members that have started, or that vote.</summary>
    internal static IEnumerable<MemberRow> Receivers(ulong leader, RaftLog log, ClusterState state) =>
        state.Members.Where(row => row.Id != leader && (row.HasStarted() || log.Voters.Ids.Contains(row.Id)));

    // An entry survives the loss of any minority without the witnesses if a quorum of full voters has it, or all of them if they are fewer.
    private static RaftIndex SecuredIndex(ulong leader, RaftLog log, ClusterState state, RaftTerm term)
    {
        var commit = log.CommitIndex;
        var voters = log.Voters.Ids;
        var fullVoters = voters.Where(id => state.Find(id) is not { IsWitness: true });

        // While a vote passes from one member to another, these stand in for the missing voter. Each has loaded a replica.
        var withoutVote = state.Members
            .Where(row => row is { IsLearner: false, IsLeaving: false, Silo.Length: > 0 } && !voters.Contains(row.Id))
            .Select(static row => row.Id);
        return Matches(fullVoters).Concat(Matches(withoutVote)).Take((voters.Count / 2) + 1).DefaultIfEmpty().Min();

        IEnumerable<RaftIndex> Matches(IEnumerable<ulong> members) =>
            members.Select(id => id == leader ? commit : RaftIndex.Min(commit, term.MatchOf(id))).OrderDescending();
    }

    private async Task Feed(ulong id)
    {
        var times = options.Times;
        var learner = term.FeedOf(id);
        while (!termEnded.IsCancellationRequested && view.Known.Find(id) is not null)
        {
            var next = published.NextPublication;
            var timeout = times.HeartbeatInterval;
            try
            {
                if (log.Voters.Ids.Contains(id))
                {
                    // A voter's heartbeats come from the library's rounds.
                    timeout = times.RequestTimeout;
                    if (term.IsActive(id))
                    {
                        await transport.Announce(id, times.ElectionTimeout, termEnded);
                    }
                }
                else if (await learner.Send(termEnded))
                {
                    continue;
                }
                else if (term.MatchOf(id) < log.Base.Index)
                {
                    // The member is fetching a snapshot, and needs only heartbeats.
                    next = Task.Delay(times.HeartbeatInterval, termEnded);
                }
                else if (view.Known.Find(id)?.IsReplica() is true)
                {
                    next = Task.WhenAll(next, Task.Delay(ReadReplicas.FeedPause(view.Known), termEnded));
                }
            }
            catch (Exception exception) when (PeerConnection.IsFailure(exception))
            {
                next = Task.Delay(times.HeartbeatInterval, termEnded);
            }

            await next.WaitAsync(timeout, CoarseClock.Instance, termEnded).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
