using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Grains.Replication;

/// <summary>Compares the replicas of all silos at one revision.</summary>
public sealed partial class ReplicaComparison(
    Replica replica, ILeadership leadership, OtherReplicas replicas, ReplicaSilos silos, ILogger<ReplicaComparison> logger)
{
    /// <summary>
    /// Returns the members whose replica differs from the majority at this silo's revision. A member that does not respond is not compared.
    /// </summary>
    /// <param name="timeout">How long each member may take to hash its replica.</param>
    /// <param name="cancellationToken">A token that cancels the comparison.</param>
    public async Task<(long Revision, IReadOnlyList<ulong> Members)> Differing(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var revision = replica.State.Revision;
        var leader = leadership.Leader is { IsLocal: false, Silo: var silo } ? silo : silos.Local.ToParsableString();
        var asked = silos.Active
            .Select(static address => address.ToParsableString())
            .OrderBy(address => address != leader)
            .Select(address => replicas.Invoke(address, (replica, token) => replica.HashAt(revision, token), timeout, cancellationToken));
        var responses = await Task.WhenAll(asked);
        var hashes = responses.OfType<ReplicaHash>().ToList();
        if (hashes.Count < responses.Length)
        {
            Log.Missing(logger, responses.Length - hashes.Count, responses.Length, revision);
        }

        return (revision, hashes.Count > 1 ? [.. Differing(hashes).Select(static hash => hash.MemberId)] : []);
    }

    /// <summary>
    /// Returns the hashes that differ from the most common one. In a tie, the first hash, which is the leader's, counts as correct.
    /// </summary>
    internal static IReadOnlyList<ReplicaHash> Differing(IReadOnlyList<ReplicaHash> hashes)
    {
        // Replicas with different compacted revisions cannot be compared.
        var comparable = hashes.Where(hash => hash.CompactedRevision == hashes[0].CompactedRevision).ToList();
        var right = comparable.GroupBy(static hash => hash.Hash).MaxBy(static alike => alike.Count())!.Key;
        return [.. comparable.Where(hash => hash.Hash != right)];
    }

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Warning, "{Missing} of {Asked} replicas could not be compared at revision {Revision}: they did not respond in time or had compacted that revision.")]
        public static partial void Missing(ILogger logger, int missing, int asked, long revision);
    }
}
