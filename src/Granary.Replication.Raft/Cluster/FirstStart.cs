using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Decides from the responses of the listed members what a process without a Raft directory does.</summary>
/// <remarks>
/// A process without data creates a store only if no listed member has one. A member that does not respond may have one, so the process
/// waits for it, for up to <see cref="RaftEngineOptions.InitialClusterWait"/>. Another founder's decision does not end that wait: its
/// directory may be left from a start that never reached the others.
/// </remarks>
/// <param name="options">The member's settings.</param>
/// <param name="own">The cluster that it would found.</param>
internal sealed class FirstStart(RaftEngineOptions options, ClusterState own)
{
    private static readonly Wait NoLeader = new("the cluster has no leader");

    private readonly ulong _id = options.InitialCluster.IdOf(options.Name);
    private readonly List<string> _urls = [.. options.PeerUrls, .. options.InitialCluster.UrlsOf(options.Name)];

    /// <param name="responses">One for each of the other listed members.</param>
    /// <param name="waited">The time since the first attempt.</param>
    /// <exception cref="EngineFailedException">The cluster does not accept this member, or there are several clusters.</exception>
    public Step Decide(IReadOnlyList<Discovery.Response> responses, TimeSpan waited)
    {
        // A founder with restored data has a store itself, and only members with the same data concern it.
        var stores = responses.Where(response => response.HasStore && !own.HasOrigin).ToList();
        if (options.AwaitsRestore && stores.Count == 0 && !own.HasOrigin)
        {
            return new Wait(ClusterRestore.WhyOthersWait(options));
        }

        var candidates = stores.Count > 0 ? stores : responses;
        if (candidates.Where(IsRelated).Newest() is { State: { } related })
        {
            var step = InRelatedCluster(related);
            return step is Found found && stores.Count == 0 ? AfterWait(found, responses, waited) : step;
        }

        if (stores.Count > 0)
        {
            return InOtherCluster(stores);
        }

        if (options.IsJoining || options.IsWitness)
        {
            return new Wait(responses.Newest() is null ? responses.Failures() : "they belong to another cluster");
        }

        return AfterWait(new Found(own), responses, waited);
    }

    // A witness has no data to derive the cluster's ID from, and the ID of a cluster that has grown does not follow from the list.
    private bool IsRelated(Discovery.Response response)
    {
        if (response.State?.Cluster is not { } cluster)
        {
            return false;
        }

        if (options.IsJoining || cluster.ClusterId == own.ClusterId)
        {
            return true;
        }

        var knowsId = cluster.Find(_id) is not null || cluster.Removed.Contains(_id);
        var knowsMember = RowIn(cluster) is not null || UrlComparer.Overlap(cluster.RemovedPeerUrls, _urls);
        return !own.HasOrigin && (knowsId || (response.HasStore && knowsMember));
    }

    // A member can lose its directory and change its URL, and must not become a second member then.
    private MemberRow? RowIn(ClusterState cluster) => cluster.FindAt(_urls)
        ?? cluster.Members.FirstOrDefault(row => !options.IsJoining && row.HasStarted() && row.Name == options.Name);

    private Step InRelatedCluster(StateResult found)
    {
        var cluster = found.Cluster;
        var row = RowIn(cluster);
        if (row is null)
        {
            return found.IsConfirmed ? throw new EngineFailedException(WhyNoMember(cluster)) : NoLeader;
        }

        if (row.HasStarted())
        {
            // An outdated state may lack the member that was added for this process.
            var isCertain = found.IsConfirmed || !options.IsJoining;
            return isCertain ? throw new EngineFailedException(MemberErrors.DataLost(options, row.Id)) : NoLeader;
        }

        // A founder that is late must still be able to vote in the first election, so it starts its log as the others did if it knows how.
        var first = cluster.ClusterId == own.ClusterId ? own : cluster;
        return row.Id == _id && first.Sequence == 1 ? new Found(first) : new Join(cluster, row.Id);
    }

    private string WhyNoMember(ClusterState cluster)
    {
        if (cluster.Removed.Contains(_id))
        {
            return MemberErrors.Removed(options, _id);
        }

        var wasRemoved = !options.IsJoining && UrlComparer.Overlap(cluster.RemovedPeerUrls, _urls);
        return wasRemoved ? MemberErrors.Removed(options, options.Name) : MemberErrors.NotAdded(options);
    }

    // The listed members have a store that has never had this member.
    private Step InOtherCluster(List<Discovery.Response> stores)
    {
        var newest = stores.Newest()!;
        var cluster = newest.State!.Cluster;
        if (stores.Find(other => other.State!.Cluster.ClusterId != cluster.ClusterId) is { } second)
        {
            throw new EngineFailedException(MemberErrors.TwoStores($"{newest}", $"{second}"));
        }

        var listing = stores.FindAll(response => UrlComparer.Overlap(response.State!.ListedPeerUrls, _urls));
        if (listing.Count == 0)
        {
            return new Wait($"{newest} has a store, but does not list this member: restart it with the same --initial-cluster. " +
                $"Otherwise, {MemberErrors.NotAdded(options)}");
        }

        var isCurrent = listing.Exists(static response => response.State is { IsConfirmed: true, IsRegistered: true });
        return isCurrent ? new Join(cluster, _id) : new Wait($"{listing[0]} has a store, but no leader yet");
    }

    private Step AfterWait(Found found, IReadOnlyList<Discovery.Response> responses, TimeSpan waited)
    {
        var wait = options.InitialClusterWait;
        var silent = responses.Where(static response => response.Failure is not null).ToList();
        if (options.FoundingRefusal is { } refusal)
        {
            return silent.Count == 0 ? throw new EngineFailedException(refusal) : new Wait($"{refusal} No response: {silent.Failures()}");
        }

        if (silent.Count == 0 || own.HasOrigin || wait <= TimeSpan.Zero)
        {
            return found;
        }

        var names = string.Join(", ", silent.Select(static response => response.Name));
        if (waited >= wait)
        {
            return found with { Warning = $"there was no response from {names} within --initial-cluster-wait" };
        }

        var outlook = wait == TimeSpan.MaxValue
            ? "Start those members too, or leave them out of --initial-cluster if the store is new"
            : $"Without a response, it creates an empty one in {Math.Ceiling((wait - waited).TotalSeconds)} s; " +
                "--initial-cluster-wait changes that wait";
        return new Wait($"this member has no data, and {names} may have a store ({silent.Failures()}). {outlook}");
    }

    internal abstract record Step;

    /// <summary>Start the log with the cluster's first state, as one of its voters.</summary>
    internal sealed record Found(ClusterState Cluster, string? Warning = null) : Step;

    /// <summary>Receive the log from the leader. If the cluster has no such member, the process adds itself when it registers.</summary>
    internal sealed record Join(ClusterState Cluster, ulong MemberId) : Step;

    /// <summary>Ask again.</summary>
    internal sealed record Wait(string Reason) : Step;
}
