using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Reads and changes the cluster state at the leader, without Orleans, which itself depends on that state.</summary>
internal sealed class ClusterStateClient(
    RaftOptions options, RaftLeader raftLeader, PeerClient client, ClusterView view, LeaderContact contact, EngineLifetime lifetime)
{
    /// <summary>Whether this member is the leader, or has recently had a request from one.</summary>
    public bool KnowsLeader => KnownLeader() is not null;

    private ClusterTimes Times => options.Times;

    /// <summary>Returns the current state.</summary>
    /// <exception cref="EngineUnavailableException">No leader responded in time.</exception>
    /// <exception cref="EngineFailedException">The engine has failed.</exception>
    public async Task<StateResult> Read(TimeSpan? timeout = null) =>
        (await Read(options.Clock.GetTimestamp(), timeout ?? Times.RequestTimeout)).Result;

    /// <summary>Returns the current state if a leader responds promptly, and otherwise this member's copy.</summary>
    public async Task<StateResult> Discover()
    {
        try
        {
            return await Read(Times.HeartbeatInterval);
        }
        catch (Exception exception) when (exception is EngineUnavailableException or EngineFailedException)
        {
            return new StateResult { Cluster = view.Latest };
        }
    }

    /// <summary>Changes the state by compare-and-swap, and returns the new one.</summary>
    /// <param name="edit">
    /// Modifies a copy of the current state. It is called again after a conflict or an unknown outcome, so it may find that its change has been made.
    /// </param>
    /// <param name="timeout">How long to try.</param>
    /// <param name="observed">What <see cref="CatalogGuard"/> should know beyond the members that respond to the leader.</param>
    /// <inheritdoc cref="Read(TimeSpan?)" path="/exception"/>
    public Task<ClusterState> Change(
        Action<ClusterState, StateResult> edit, TimeSpan? timeout = null, MemberObservations? observed = null)
    {
        var start = options.Clock.GetTimestamp();
        return ClusterStateChange.Run(() => Read(start, timeout ?? Times.RequestTimeout), EditAndCheck, Swap);

        void EditAndCheck(ClusterState next, StateResult current)
        {
            edit(next, current);
            if (!next.Equals(current.Cluster))
            {
                CatalogGuard.Check(current.Cluster, next, observed ?? MemberObservations.OfLeader(current));
            }
        }

        async Task<bool> Swap(ulong leader, ClusterState next) =>
            await Invoke(leader, new PeerRequest { SwapState = next }) is { IsConfirmed: true };
    }

    /// <summary>Polls the state until it satisfies a condition.</summary>
    /// <inheritdoc cref="Read(TimeSpan?)" path="/exception"/>
    public async Task Until(Func<StateResult, bool> holds)
    {
        for (var start = options.Clock.GetTimestamp(); !holds((await Read(start, Times.RequestTimeout)).Result);)
        {
            await Task.Delay(Times.HeartbeatInterval / 4);
        }
    }

    private async Task<(ulong Leader, StateResult Result)> Read(long start, TimeSpan timeout)
    {
        while (true)
        {
            lifetime.ThrowIfFailed();
            if (options.Clock.GetElapsedTime(start) > timeout || lifetime.Ended.IsCancellationRequested)
            {
                throw new EngineUnavailableException("there is no leader, or it does not respond");
            }

            foreach (var candidate in Candidates())
            {
                if (await Invoke(candidate, new PeerRequest { ReadState = new Empty() }) is { IsConfirmed: true } result)
                {
                    return (candidate, result);
                }
            }

            await Task.Delay(Times.HeartbeatInterval / 4);
        }
    }

    // A member to which no leader sends heartbeats, such as one that has just been added, has to ask all.
    private IEnumerable<ulong> Candidates()
    {
        if (KnownLeader() is { } leader)
        {
            return [leader];
        }

        return view.Latest.Members.Where(other => other.Id != options.MemberId && !other.IsLearner).Select(static other => other.Id);
    }

    private ulong? KnownLeader()
    {
        if (raftLeader.Won is not null)
        {
            return options.MemberId;
        }

        var isRecent = contact.LastRequest.IsWithin(Times.ElectionTimeout / 2);
        return isRecent && contact.Leader is { HasResigned: false } leader ? leader.MemberId : null;
    }

    private async Task<StateResult?> Invoke(ulong leader, PeerRequest request)
    {
        var result = leader == options.MemberId
            ? await raftLeader.Handle(request).WaitAsync(Times.RequestTimeout, options.Clock)
                .ContinueWith(static task => task.IsCompletedSuccessfully ? task.Result : null, TaskScheduler.Default)
            : (await client.TryCall(leader, request, Times.ElectionTimeout, CancellationToken.None))?.State;
        view.Learn(result?.Cluster);
        return result;
    }
}
