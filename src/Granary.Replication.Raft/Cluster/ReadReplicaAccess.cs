using Granary.Mvcc.Auth;
using Granary.Platform;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Applies <see cref="PeerAccess"/> to each request from or to a read replica.</summary>
/// <remarks>
/// A leader that has not applied the earlier terms, such as one that is starting, cannot know whether authentication is enabled. Until it
/// has, it neither adds nor feeds an unauthenticated replica, which retries. From then on, it evaluates writes only after it has applied
/// the last change of that setting, so no later write reaches the replica.
/// </remarks>
/// <param name="appliedAuth">Returns the users of this member's replica; null unless that is open.</param>
/// <param name="isCaughtUp">Whether this member is the leader, and has applied the earlier terms.</param>
internal sealed partial class ReadReplicaAccess(ClusterView view, Func<AuthState?> appliedAuth, Func<bool> isCaughtUp, ILogger logger)
{
    private readonly MessageThrottle _throttle = new(TimeProvider.System, TimeSpan.FromSeconds(10));

    /// <inheritdoc cref="IPeerAdmission.CheckAccess"/>
    public Refusal Check(PeerConnection connection, PeerRequest? request)
    {
        // The order matters: a term may be claimed between the two reads.
        var isCurrent = isCaughtUp();
        var auth = appliedAuth();
        if (PeerAccess.Admits(connection.IsAuthenticated, isCurrent ? auth : null))
        {
            return Refusal.None;
        }

        // A replica of an earlier release does not state its kind in the hello, but only in the row that it adds.
        var other = connection.Remote;
        var row = view.Latest.Find(other.MemberId);
        var isMarked = row?.IsReplica() is true;
        var isJoining = !isMarked && request?.SwapState?.Find(other.MemberId)?.IsReplica() is true;
        if (!isMarked && !isJoining && !(other.IsReadReplica && row is null or { IsLearner: true }))
        {
            return Refusal.None;
        }

        if (auth is null || PeerAccess.Admits(connection.IsAuthenticated, auth))
        {
            return isJoining || request?.Append?.Entries.Count > 0 ? Refusal.StoreNotOpen : Refusal.None;
        }

        if (_throttle.TryPass(out var suppressed))
        {
            LogRefused(logger, string.Join(',', other.PeerUrls), PeerAccess.Reason, suppressed);
        }

        return Refusal.NotAuthenticated;
    }

    [LoggerMessage(60, LogLevel.Warning, "Refused the read replica at {Urls}: {Reason}{Suppressed}")]
    private static partial void LogRefused(ILogger logger, string urls, string reason, string suppressed);
}
