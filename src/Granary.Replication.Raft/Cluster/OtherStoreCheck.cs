using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Finds a process with which this member would serve one name from different data.</summary>
/// <param name="stored">The cluster state in this member's directory.</param>
internal sealed partial class OtherStoreCheck(RaftEngineOptions options, Identity identity, ClusterState stored, ILogger logger)
{
    /// <summary>Finds a listed process that lists this member too, but has a store of its own.</summary>
    /// <exception cref="EngineFailedException">There is such a process, and this member is alone with its store.</exception>
    public async Task Run(CancellationToken cancellationToken)
    {
        var outsiders = ListedMembers.Others(options).Where(listed => !IsOrWasMember(listed.Name, listed.Urls));
        var responses = await Discovery.Ask(options, outsiders, cancellationToken);
        if (responses.FirstOrDefault(HasOtherStore) is not { } other)
        {
            return;
        }

        // A running cluster must not lose its members to the mistake of one that should have joined it.
        var error = MemberErrors.TwoStores($"this member, {options.Name},", $"{other}");
        if (stored.Members.Count == 1)
        {
            throw new EngineFailedException(error);
        }

        LogOtherStore(logger, options.WithSettingNames(error));
    }

    /// <summary>Finds the original of a copied data directory. The copy has all its IDs, so the other members would admit both.</summary>
    /// <exception cref="EngineFailedException">This member is already running at its stored peer URL, and has other members.</exception>
    public async Task RefuseCopy(CancellationToken cancellationToken)
    {
        if (options.Host is not null || stored.Members.Count < 2 || stored.Find(identity.MemberId) is not { } self || self.IsAt(options))
        {
            return;
        }

        var response = (await Discovery.Ask(options, [(self.Name, self.PeerUrls)], cancellationToken))[0];
        if (response.MemberId == identity.MemberId && response.State?.Cluster.ClusterId == stored.ClusterId)
        {
            throw new EngineFailedException(
                $"the data directory is a copy of that of {response}, which is running. To use the copy as a store of its own, start it " +
                "once with --force-new-cluster. To move that member, stop it first");
        }
    }

    [LoggerMessage(16, LogLevel.Error, "There are two stores: {Reason}")]
    private static partial void LogOtherStore(ILogger logger, string reason);

    private bool IsOrWasMember(string name, IReadOnlyList<string> urls) =>
        stored.Members.Any(row => row.Id != identity.MemberId && (row.Name == name || UrlComparer.Overlap(row.PeerUrls, urls)))
        || stored.Removed.Contains(options.InitialCluster.IdOf(name))
        || UrlComparer.Overlap(stored.RemovedPeerUrls, urls);

    // A copy of this member's data directory has the same IDs.
    private bool HasOtherStore(Discovery.Response response) => response is { HasStore: true, State: { } state }
        && (state.Cluster.ClusterId != stored.ClusterId || response.MemberId == identity.MemberId)
        && UrlComparer.Overlap(state.ListedPeerUrls, options.InitialCluster.UrlsOf(options.Name));
}
