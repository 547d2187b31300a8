using Google.Protobuf;
using Granary.Mvcc;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Wire;
using Granary.Storage.Copies;
using Granary.Storage.Replicas.Records;
using Granary.Storage.Stores;
using Microsoft.Extensions.Logging;

namespace Granary.Replication.Raft.Cluster;

/// <summary>The ways in which a data directory becomes that of a member: by founding a cluster, by joining one, or by growing from a single server.</summary>
public static partial class Bootstrap
{
    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(250);

    /// <summary>Makes a new or restored store that of a founding member.</summary>
    public static Task Found(RaftEngineOptions options, IStore store) => Found(options, options.InitialCluster.StateOf(ReplicaCopy.Fingerprint(store)));

    /// <summary>Makes a single server's store, which must be flushed, that of the only voter of a cluster. The cluster keeps the server's IDs.</summary>
    /// <param name="siloClusterName">The Orleans cluster ID of the server's silo, if that keeps running.</param>
    public static Task Grow(RaftEngineOptions options, ReplicaState replica, string siloClusterName = "")
    {
        var identity = NewIdentity(options, replica.MemberId, new ClusterState { ClusterId = replica.ClusterId, Sequence = 1, HasOrigin = true, Version = ClusterVersion.First });
        identity.Cluster.Members.Add(new MemberRow { Id = replica.MemberId, Name = options.Name, PeerUrls = { replica.PeerUrls ?? options.PeerUrls }, DirectoryId = identity.DirectoryId });
        identity.Cluster.SiloClusterName = siloClusterName;
        if (options.Directory.ReadAddedMember() is { } added)
        {
            identity.Cluster.Members.Add(added);
        }

        var summary = new LogSummary { Cluster = identity.Cluster, LastRecord = replica.AppliedIndex };
        return options.Directory.Create(
            identity,
            options.Journal,
            log => log.Bootstrap(new VoterSet([replica.MemberId]), new TermNumber(replica.Term), summary.ToByteArray()));
    }

    /// <summary>Creates the Raft directory at a member's first start. It asks the other members first, because this one may have run before and lost its data.</summary>
    /// <param name="options">The member's settings.</param>
    /// <param name="port">Its peer port. It is opened if the member has to wait, and then stays open.</param>
    /// <param name="store">Its store; null for a witness.</param>
    /// <param name="logger">Logs the wait for other members.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    /// <exception cref="EngineFailedException">The cluster does not accept this member.</exception>
    internal static async Task Begin(
        RaftEngineOptions options, PeerPort port, IStore? store, ILogger logger, CancellationToken cancellationToken)
    {
        if (options.IsReadReplica)
        {
            await BeginAsReadReplica(options, store!, logger, cancellationToken);
            return;
        }

        if (options.InitialCluster.ErrorOf(options.Name, options.PeerUrls) is { } error)
        {
            throw new EngineFailedException(error);
        }

        if ((options.IsJoining || options.IsWitness) && options.InitialCluster.Members.Count == 1)
        {
            throw new EngineFailedException("--initial-cluster must also list the other members, as `etcdctl member add` prints it");
        }

        var own = options.InitialCluster.StateOf(store is null ? 0 : ReplicaCopy.Fingerprint(store));
        if (store is not null && (ReplicaCopy.StateOf(store) is not { AppliedIndex: 0 } || (own.HasOrigin && options.IsJoining)))
        {
            throw StoreNotEmpty(options);
        }

        var firstStart = new FirstStart(options, own);
        var started = options.Clock.GetTimestamp();
        for (var retries = NewRetryLog(options, logger); ; await Task.Delay(RetryInterval, cancellationToken))
        {
            var responses = await Discovery.Ask(options, ListedMembers.Others(options), cancellationToken);
            switch (firstStart.Decide(responses, options.Clock.GetElapsedTime(started)))
            {
                case FirstStart.Found found:
                    if (found.Warning is { } warning)
                    {
                        LogFoundedWithout(logger, options.WithSettingNames(warning));
                    }

                    await Found(options, found.Cluster);
                    return;
                case FirstStart.Join join:
                    await options.Directory.Create(NewIdentity(options, join.MemberId, join.Cluster), options.Journal, bootstrap: null);
                    return;
                case FirstStart.Wait wait:
                    retries.Failed(options.WithSettingNames(wait.Reason));
                    break;
            }

            // The others found a store once all have responded without data, so a member that objects stays silent.
            if (!own.HasOrigin && !port.IsOpen && options.FoundingRefusal is null)
            {
                EmptyMemberGate.Serve(port, options.Security, logger);
            }
        }
    }

    [LoggerMessage(14, LogLevel.Warning, "Creating a new, empty store: {Reason}")]
    private static partial void LogFoundedWithout(ILogger logger, string reason);

    // The replica only chooses its ID here. It adds itself when it registers, which a crash can interrupt without leaving a member behind.
    private static async Task BeginAsReadReplica(
        RaftEngineOptions options, IStore store, ILogger logger, CancellationToken cancellationToken)
    {
        if (options.InitialCluster.Members.All(member => member.Name == options.Name))
        {
            throw new EngineFailedException("--read-replica needs --initial-cluster with the name and peer URL of at least one voter");
        }

        if (ReplicaCopy.StateOf(store) is not { AppliedIndex: 0 } || ReplicaCopy.Fingerprint(store) != 0)
        {
            throw StoreNotEmpty(options);
        }

        for (var retries = NewRetryLog(options, logger); ; await Task.Delay(RetryInterval, cancellationToken))
        {
            var responses = await Discovery.Ask(options, ListedMembers.Others(options), cancellationToken);
            var found = responses.Newest()?.State;
            if (found is { IsConfirmed: true, Cluster: var cluster })
            {
                var identity = NewIdentity(options, ReadReplicas.ChooseId(found, options), cluster);
                await options.Directory.Create(identity, options.Journal, bootstrap: null);
                return;
            }

            retries.Failed(found is null ? responses.Failures() : "the cluster has no leader");
        }
    }

    internal static RetryLog NewRetryLog(RaftEngineOptions options, ILogger logger) =>
        new(options.WithSettingNames("the members in --initial-cluster"), logger);

    private static EngineFailedException StoreNotEmpty(RaftEngineOptions options) => new(
        $"the data directory has a store but no {Path.GetFileName(options.Directory.Path)} folder, so it cannot join a cluster: " +
        "start with an empty data directory");

    private static Identity NewIdentity(RaftEngineOptions options, ulong memberId, ClusterState cluster) => new()
    {
        MemberId = memberId,
        DirectoryId = RandomId.New(),
        IsWitness = options.IsWitness,
        IsReadReplica = options.IsReadReplica,
        Cluster = cluster,

        // A member that joins, or founds an empty store, has nothing to recover.
        IsForceSpent = options.ForcesNewCluster && (options.IsJoining || !cluster.HasOrigin || cluster.Find(memberId) is null),
    };

    private static Task Found(RaftEngineOptions options, ClusterState cluster) => options.Directory.Create(
        NewIdentity(options, options.InitialCluster.IdOf(options.Name), cluster),
        options.Journal,
        log =>
            log.Bootstrap(
                new VoterSet(cluster.Members.Select(static row => row.Id)), term: 1, new LogSummary { Cluster = cluster }.ToByteArray()));
}
