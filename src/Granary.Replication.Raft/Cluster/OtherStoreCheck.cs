using Granary.Replication.Engines;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Finds a listed process that lists this member too, but has a store of its own. Both would serve, with different data.</summary>
/// <param name="stored">The cluster state in this member's directory.</param>
internal sealed partial class OtherStoreCheck(RaftEngineOptions options, Identity identity, ClusterState stored, ILogger logger)
{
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
