using Granary.Replication.Engines;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>Removes all other members without a quorum. Every entry in this member's log then counts as committed.</summary>
internal static partial class ForcedRecovery
{
    private const string Flag = "--force-new-cluster";

    // Exceeds the changes that the lost members can have made, so that none of their states is taken for a later one.
    private const long ForcedSequenceJump = 1 << 20;

    /// <summary>Recovers if the settings ask for it, and did not at the previous start.</summary>
    /// <exception cref="EngineFailedException">This member has no data, or another voter is running.</exception>
    public static async Task RunOnce(
        RaftEngineOptions options, Identity identity, RaftLog log, ILogger logger, CancellationToken cancellationToken)
    {
        var isRequested = options.ForcesNewCluster;
        if (isRequested && identity.IsForceSpent)
        {
            LogIgnored(logger, options.WithSettingNames(Flag));
        }
        else if (isRequested)
        {
            await Run(options, identity, log, logger, cancellationToken);
            identity.RecoveryRevision = options.RecoveryRevision;
        }

        // The catalog decides each recovery of a named store.
        if (options.Host is null && identity.IsForceSpent != isRequested)
        {
            identity.IsForceSpent = isRequested;
            options.Directory.WriteIdentity(identity);
        }
    }

    private static async Task Run(
        RaftEngineOptions options, Identity identity, RaftLog log, ILogger logger, CancellationToken cancellationToken)
    {
        var state = new ClusterView(log, identity.Cluster).Latest.Clone();
        if (identity.IsWitness || log.Base.Index == 0 || state.Find(identity.MemberId) is not { } self)
        {
            throw new EngineFailedException(
                $"{Flag} needs the data directory of a member with a replica, but this one is a witness or has never caught up");
        }

        // A copy of the directory has other peer URLs, and never meets the members of the original.
        var others = state.Members.Where(row => row.Id != self.Id).ToList();
        if (options.Host is null && self.IsAt(options))
        {
            await RefuseBesideRunningVoter(options, state.ClusterId, others, cancellationToken);
        }

        ForceStores(state, self.Id, logger);
        others.ForEach(row => state.RemoveMember(row.Id));
        self.IsLearner = false;
        self.IsLeaving = false;
        state.Sequence += ForcedSequenceJump;
        self.PeerUrls.Clear();
        self.PeerUrls.Add(options.PeerUrls);
        await log.ForceSoleVoter(self.Id, EntryPayload.OfState(state));
        if (options.Host is null)
        {
            LogForced(logger, options.WithSettingNames(Flag), others.Count);
        }

        if (others.Count > 0)
        {
            var groups = log.Read(log.Base.Index + 1, log.LastIndex, long.MaxValue).Entries.Select(EntryPayload.GroupOf);
            var lastRecord = groups.Max(static group => group?.Last) ?? EntryPayload.LastRecordOf(log.Base);
            var names = others.Select(static row => $"{(row.IsWitness ? "witness" : "member")} {row.Name} ({row.Id:x})");
            var revisions = options.RecoveryRevision > 0 ? "skipped" : "used again";
            LogDiscarded(logger, lastRecord.Value, string.Join(", ", names), revisions);
        }
    }

    private static async Task RefuseBesideRunningVoter(
        RaftEngineOptions options, ulong clusterId, List<MemberRow> others, CancellationToken cancellationToken)
    {
        var voters = others.Where(static row => !row.IsLearner).Select(static row => (row.Name, (IReadOnlyList<string>)row.PeerUrls));
        var responses = await Discovery.Ask(options, voters, cancellationToken);
        if (responses.FirstOrDefault(response => response.IsRunning || response.State?.Cluster.ClusterId == clusterId) is { } running)
        {
            throw new EngineFailedException(
                $"{Flag} would remove {running}, which is running and may have later writes. To rejoin the cluster, start without " +
                "that setting. If the quorum is lost for good, stop all members, and use it only on the one with the newest data" +
                (running.Failure is { } failure ? $". The connection to that member has failed: {failure}" : ""));
        }
    }

    // A refusal would leave no way out: without a quorum, no store can be moved or purged. No directory is deleted.
    private static void ForceStores(ClusterState state, ulong self, ILogger logger)
    {
        foreach (var store in state.Stores)
        {
            var hosts = store.Replicas.Where(replica => replica.Host != self).Select(replica => state.NameOf(replica.Host));
            var others = string.Join(", ", hosts);
            if (!store.TryForce(self))
            {
                LogStranded(logger, store.Name, store.Id, others);
            }
            else if (others.Length > 0)
            {
                LogRecovered(logger, store.Name, store.Id, others);
            }
        }
    }

    [LoggerMessage(
        12,
        LogLevel.Error,
        "--force-new-cluster leaves the store {Store} without a replica. Its only data is in stores/{Id:x16} on {Members}: " +
        "keep those directories, and see \"Lost quorum\" in the manual of named stores.")]
    private static partial void LogStranded(ILogger logger, string store, ulong id, string members);

    [LoggerMessage(
        13,
        LogLevel.Warning,
        "--force-new-cluster continues the store {Store} from this member's replica. stores/{Id:x16} on {Members} may have later writes, " +
        "whose revisions are used again. To prevent that, create the store again from a snapshot, with --bump-revision.")]
    private static partial void LogRecovered(ILogger logger, string store, ulong id, string members);

    [LoggerMessage(10, LogLevel.Warning, "{Setting} has removed {Count} other members. It does not act again while it stays set.")]
    private static partial void LogForced(ILogger logger, string setting, int count);

    [LoggerMessage(
        17,
        LogLevel.Warning,
        "{Setting} is ignored, because it has acted before or this member was new. Remove it. It acts again after a start without it.")]
    private static partial void LogIgnored(ILogger logger, string setting);

    [LoggerMessage(
        11,
        LogLevel.Warning,
        "--force-new-cluster keeps this member's log up to index {Record}. It discards every later write, even an acknowledged one, " +
        "in the logs of {Members}. The revisions of those writes are {Fate}.")]
    private static partial void LogDiscarded(ILogger logger, long record, string members, string fate);
}
