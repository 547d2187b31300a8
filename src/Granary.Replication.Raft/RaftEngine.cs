using System.Diagnostics.Metrics;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Granary.Storage.Copies;
using Granary.Storage.Replicas;
using Granary.Storage.Stores;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Replication.Raft;

/// <summary>The engine whose members replicate the log among themselves, and need nothing else.</summary>
public sealed class RaftEngine : IClusterEngine, IReplicaSource
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);
    private static readonly TimeSpan LeaderWait = TimeSpan.FromMilliseconds(500);

    private readonly RaftMember _member;
    private readonly LastSeen _started = new();
    private RaftLogEngine? _records;

    private RaftEngine(RaftMember member)
    {
        _member = member;
        _started.Mark();
        Members = new RaftMemberRegistry(member.Id, member.Options, member.State, member.View, member.Witnesses, member.Lifetime);
    }

    public string Location => $"Raft cluster {ClusterId:x}";

    public ulong ClusterId => _member.Identity.Cluster.ClusterId;

    public ulong MemberId => _member.Id;

    /// <summary>The revision to which the last forced recovery of this member raises the store; 0 for none.</summary>
    public long RecoveryRevision => _member.Identity.RecoveryRevision;

    public IMemberRegistry Members { get; }

    public ICertificateRegistry? Certificates => null;

    public IReplicaSource ReplicaSource => this;

    public ILogErasure LogErasure => _member.LogErasure;

    /// <summary>Completes with the reason when this member can no longer take part in the cluster.</summary>
    public Task<string> Failed => _member.Lifetime.Failed;

    /// <summary>Whether this member is the leader, or has received a request from one within the election timeout.</summary>
    public bool HasLeader =>
        _member.RaftLeader.Won is not null || _member.Contact.LastRequest.IsWithin(_member.Options.Times.ElectionTimeout);

    /// <summary>Whether the cluster has accepted this member, and its log currently matches the leader's.</summary>
    public bool IsJoined => IsInTouch && (_member.Log.Voters.Ids.Contains(MemberId) || _member.Self is { IsLearner: true });

    internal RaftMember Member => _member;

    /// <summary>Unlike <see cref="HasLeader"/>, this stays true during an ordinary election.</summary>
    internal bool HasRecentLeader => IsRecent(_member.Contact.LastRequest);

    /// <summary>Whether this member's log has not matched a leader's for longer than an election takes.</summary>
    internal bool IsLagging => !IsRecent(_member.Contact.LastMatch);

    /// <summary>Whether this member has not heard from a leader, although it has run for longer than an election takes.</summary>
    internal bool IsCutOff => !HasRecentLeader && !IsRecent(_started);

    /// <summary>Starts the member's Raft node. At the first start, that founds or joins a cluster.</summary>
    /// <param name="options">The member's settings.</param>
    /// <param name="port">The server's peer port.</param>
    /// <param name="store">Its store; null for a witness.</param>
    /// <param name="loggers">Creates the loggers.</param>
    /// <param name="cancellationToken">A token that cancels the start.</param>
    /// <exception cref="EngineFailedException">The member cannot start.</exception>
    public static async Task<RaftEngine> Start(
        RaftEngineOptions options, PeerPort port, IStore? store, ILoggerFactory loggers, CancellationToken cancellationToken)
    {
        var logger = loggers.CreateLogger<RaftEngine>();
        RaftMember member;
        try
        {
            if (!options.Directory.Exists && options.Host is null)
            {
                await Bootstrap.Begin(options, port, store, logger, cancellationToken);
            }

            member = await OpenMember(options, port, logger, cancellationToken);
        }
        catch when (options.Host is null)
        {
            await port.Close();
            throw;
        }

        try
        {
            var hasOrigin = member.Identity.Cluster.HasOrigin;
            member.Stored.Durable = StoredReplica.PositionOf(store is null ? null : ReplicaCopy.StateOf(store), hasOrigin);
            await member.Start(cancellationToken);
            return new RaftEngine(member);
        }
        catch
        {
            await member.DisposeAsync();
            throw;
        }
    }

    public void Observe(IMeterFactory meters) => RaftMetrics.Observe(_member, meters);

    public Task<string> ReadClusterName() =>
        Task.FromResult(_member.Identity.Cluster.SiloClusterName is { Length: > 0 } kept ? kept : $"raft-{ClusterId:x}");

    public async Task<IReadOnlyList<string>> ReadSiloAddresses(CancellationToken cancellationToken)
    {
        // The registration waits for a leader, and logs why there is none.
        await _member.Registered.WaitAsync(cancellationToken);
        var state = (await _member.State.Read()).Cluster;
        return [.. state.Silos.Select(static silo => silo.Address), .. state.Members.Select(static row => row.Silo)];
    }

    public void AddMembershipTable(IServiceCollection services)
    {
        services.AddSingleton<IMembershipTable>(provider =>
        {
            _member.Silo = provider.GetRequiredService<ILocalSiloDetails>().SiloAddress.ToParsableString();
            var logger = provider.GetRequiredService<ILogger<RaftEngine>>();
            return ActivatorUtilities.CreateInstance<RaftMembershipTable>(
                provider, MemberId, _member.Options, _member.State, _member.View, _member.Client, _member.Registered, logger);
        });
        services.AddHostedService(provider => new SiloTableUpdates(
            _member.View, _member.Options.Times, provider.GetRequiredService<IClusterMembershipService>()));
    }

    public ILogEngine Attach(Replica replica, Follower follower, KnownLeader known) => _records = _member.Attach(replica, follower, known);

    /// <summary>Waits until the cluster has accepted this member, and its log matches the leader's. This is all that a witness does at its start.</summary>
    /// <exception cref="EngineFailedException">The cluster does not accept this member.</exception>
    public void WaitUntilJoined(CancellationToken cancellationToken) => WaitUntil(() => IsJoined, cancellationToken);

    /// <remarks>
    /// Only the leader can tell whether the log continues from the store, so this waits for it briefly. It must not wait for long: the
    /// leader may be unable to commit until another member has fetched this one's replica.
    /// </remarks>
    public void Seed(IStore store, bool fromScratch, CancellationToken cancellationToken)
    {
        var clock = _member.Options.Clock;
        var start = clock.GetTimestamp();
        WaitUntil(
            () =>
            {
                var isSettled = IsInTouch || (_member.Fetcher.Fetching.IsCompleted && clock.GetElapsedTime(start) > LeaderWait);
                var last = _member.Log.Base;
                var needed = EntryPayload.LastRecordOf(last);
                _member.Fetcher.Load(store, cancellationToken);
                return last.Index > 0 && _member.Fetcher.Require(needed, _member.Contact.Leader.MemberId)
                    && _member.Stored.Durable >= needed && isSettled;
            },
            cancellationToken);
    }

    public void CatchUp(Follower follower, CancellationToken cancellationToken) => _records!.CatchUp(cancellationToken);

    /// <inheritdoc cref="VoteRelease.Request"/>
    public Task<bool> ReleaseVote() => _member.VoteRelease.Request();

    public void Dispose() => _member.DisposeAsync().AsTask().GetAwaiter().GetResult();

    private bool IsInTouch => _member.Registered.IsCompleted
        && (_member.RaftLeader.Won is not null || _member.Contact.LastMatch.IsWithin(_member.Options.Times.ElectionTimeout));

    private static async Task<RaftMember> OpenMember(
        RaftEngineOptions options, PeerPort port, ILogger logger, CancellationToken cancellationToken)
    {
        var identity = options.Directory.ReadIdentity();
        var log = options.Directory.OpenLog(options.Journal, logger);
        try
        {
            ReadReplicas.RequireFlag(identity, options, isLogEmpty: log.LastIndex == 0);
            await ForcedRecovery.RunOnce(options, identity, log, logger, cancellationToken);
            IPortBinding binding = options.Host is { } host
                ? new SharedPortBinding(port, identity.Cluster.ClusterId, host)
                : new OwnPortBinding(port, logger);
            binding.Open();
            return new RaftMember(options, identity, log, port, binding, logger);
        }
        catch
        {
            log.Dispose();
            throw;
        }
    }

    // A leader receives no requests, so its own term counts too.
    private bool IsRecent(LastSeen seen)
    {
        var election = 3 * _member.Options.Times.ElectionTimeout;
        return seen.IsWithin(election) || _member.RaftLeader.Won is not null || _member.RaftLeader.LastLed.IsWithin(election);
    }

    private void WaitUntil(Func<bool> holds, CancellationToken cancellationToken)
    {
        while (!holds())
        {
            _member.Lifetime.ThrowIfFailed();
            cancellationToken.WaitHandle.WaitOne(PollInterval);
            cancellationToken.ThrowIfCancellationRequested();
        }

        _member.Lifetime.ThrowIfFailed();
    }
}
