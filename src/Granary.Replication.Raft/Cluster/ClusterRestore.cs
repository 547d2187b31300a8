using Granary.Replication.Engines;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Decides which of the listed members restores a backup when none has data, and when.</summary>
/// <remarks>
/// Only the member with the lowest name restores. It becomes the only voter, and the others join it as they join any listed member that
/// has a store. If each restored for itself, they could read different points of the backup.
/// <para>
/// A lone voter needs nobody's consent to serve, so that member must first rule out a running cluster: no listed member may report a
/// store, and a majority must report that they have no data. It does not open its own peer port meanwhile, so that a member without the
/// setting does not take it for a founder of an empty cluster.
/// </para>
/// </remarks>
public static class ClusterRestore
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Waits until this member may restore, and returns true, or returns false if it gets its data from another one.</summary>
    /// <exception cref="EngineFailedException">The list does not have this member.</exception>
    public static async Task<bool> IsOwnTurn(RaftEngineOptions options, ILogger logger, CancellationToken cancellationToken)
    {
        if (options.InitialCluster.ErrorOf(options.Name, options.PeerUrls) is { } error)
        {
            throw new EngineFailedException(error);
        }

        if (RestorerOf(options) != options.Name)
        {
            return false;
        }

        var started = options.Clock.GetTimestamp();
        for (var retries = Bootstrap.NewRetryLog(options, logger); ; await Task.Delay(RetryInterval, cancellationToken))
        {
            var responses = await Discovery.Ask(options, ListedMembers.Others(options), cancellationToken);
            if (responses.Any(static response => response.HasStore))
            {
                return false;
            }

            if (Obstacle(responses, options.InitialClusterWait, options.Clock.GetElapsedTime(started)) is not { } obstacle)
            {
                return true;
            }

            retries.Failed(options.WithSettingNames(obstacle));
        }
    }

    /// <summary>Makes a restored store that of the only voter of a new cluster.</summary>
    public static Task Found(RaftEngineOptions options, IStore store)
    {
        var alone = options.InitialCluster with { Members = [(options.Name, options.InitialCluster.UrlsOf(options.Name))] };
        return Bootstrap.Found(options with { InitialCluster = alone }, store);
    }

    /// <summary>Why a member without data creates no store.</summary>
    internal static string WhyOthersWait(RaftEngineOptions options) =>
        $"no member has a store yet, and with --restore-to, {RestorerOf(options)} restores the backup for all";

    private static string RestorerOf(RaftEngineOptions options) =>
        options.InitialCluster.Members.Select(static member => member.Name).Min(StringComparer.Ordinal)!;

    private static string? Obstacle(IReadOnlyList<Discovery.Response> responses, TimeSpan wait, TimeSpan waited)
    {
        if (responses.FirstOrDefault(static response => response.State is not null) is { } founder)
        {
            return $"{founder} is creating an empty store: stop it, empty its data directory, and give it --restore-to too";
        }

        var silent = responses.Where(static response => response.Failure is not null).ToList();
        var hasMajority = 2 * silent.Count < responses.Count + 1;
        if (silent.Count == 0 || (hasMajority && waited >= wait))
        {
            return null;
        }

        var names = string.Join(", ", silent.Select(static response => response.Name));
        var outlook = !hasMajority ? "It needs a response from a majority of the members"
            : wait == TimeSpan.MaxValue ? "Start those members too. If they are lost with their data, set --initial-cluster-wait to 0"
            : $"Without a response, it starts in {Math.Ceiling((wait - waited).TotalSeconds)} s; --initial-cluster-wait changes that wait";
        return $"the restore waits, because {names} may have a store ({silent.Failures()}). {outlook}";
    }
}
