using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Membership;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Records;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Raft.Startup;
using Granary.Replication.Raft.State;
using Granary.Replication.Raft.Storage;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Raft;

/// <summary>The parts of one running member, and their life cycle. They need neither a silo nor a replica, so a witness consists of them alone.</summary>
internal sealed class RaftMember : IAsyncDisposable
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    private readonly PeerGate _gate;
    private readonly RaftOptions _raft;
    private readonly NetworkTransport _transport;
    private readonly ReplicaSender _sender;
    private readonly LogTrimmer _trimmer;
    private readonly LogAdmission _admission;
    private readonly ILogger _logger;
    private readonly List<Task> _background = [];
    private RaftNode? _node;
    private volatile string _silo = "";

    /// <summary>Takes an open log and an open port, and closes both at its end.</summary>
    public RaftMember(RaftEngineOptions options, Identity identity, RaftLog log, PeerPort port, ILogger logger)
    {
        (Options, Identity, Log, Port, _logger) = (options, identity, log, port, logger);
        View = new ClusterView(log, identity.Cluster);
        News = new LeaderNews(log);
        _gate = new PeerGate(options, identity, View, Outcome);
        _raft = new RaftOptions(Id, options.Times)
        {
            Clock = options.Clock,
            IsReluctant = options.IsWitness,
            ElectionTimeoutOf = _gate.ElectionTimeoutOf,
            PreviousElectionTimeout = TimeSpan.FromMilliseconds(identity.ElectionTimeoutMilliseconds),
        };
        Witnesses = new WitnessLogs(options.Times.RequestTimeout, options.Clock, logger);
        _admission = new LogAdmission(log, options);
        Client = new PeerClient(_gate, options, Witnesses.Record, logger);
        _transport = new NetworkTransport(Client, News);
        Leadership = new Leadership(
            _raft, log, View, News, Client, (term, over) => new(_raft, log, View, News, _transport, Outcome, term, over), logger);
        State = new ClusterStateClient(_raft, Leadership, Client, View, News, Outcome);
        _sender = new ReplicaSender(Stored);
        _trimmer = new LogTrimmer(options, log, News, Stored, _sender);
        var spool = new SnapshotSpool(options.Directory.SnapshotPath);
        Fetcher = new ReplicaFetcher(Id, options, Stored, spool, _trimmer, Client, View, News, Outcome, logger);
    }

    public RaftEngineOptions Options { get; }

    public Identity Identity { get; }

    public ulong Id => Identity.MemberId;

    public MemberRow? Self => View.Known.Find(Id);

    /// <summary>The address of this process's silo; empty while it has none.</summary>
    public string Silo
    {
        get => _silo;
        set => _silo = value;
    }

    public EngineOutcome Outcome { get; } = new();

    public RaftLog Log { get; }

    public PeerPort Port { get; }

    public PeerClient Client { get; }

    public ClusterView View { get; }

    public ClusterStateClient State { get; }

    public LeaderNews News { get; }

    public Leadership Leadership { get; }

    public StoredReplica Stored { get; } = new();

    public ReplicaFetcher Fetcher { get; }

    public WitnessLogs Witnesses { get; }

    /// <summary>Completes when the cluster state has this process's data directory and release, and no earlier silo.</summary>
    public Task Registered { get; private set; } = Task.CompletedTask;

    public async Task Start(CancellationToken cancellationToken)
    {
        ClusterVersion.Require(View.Known.Version);
        var storing = Outcome.Run(StoreElectionTimeout);
        _background.Add(storing);
        if (Options.Times.ElectionTimeout > _raft.PreviousElectionTimeout)
        {
            await storing;
        }

        Outcome.ThrowIfFailed();

        // The library logs each failed request, several times a second. The engine logs the changes that matter instead.
        var node = _node = await RaftNode.Start(Log, _raft, _transport, Fetcher, NullLogger.Instance, cancellationToken);
        var requests = new PeerRequests(
            Identity.Cluster.ClusterId, Options.Times, Log, node, News, Leadership, State, _sender, _admission, Status);
        var leader = new LeaderWatch(node, News, Client, _gate, Options.Times);
        Port.Start(new PeerServer(_gate, Options, requests.Handle, leader.OnClosed, _logger).Serve);
        _background.AddRange(
        [
            Registered = Outcome.Run(Register),
            Outcome.Run(stopping => Leadership.Run(node, stopping)),
            Outcome.Run(_trimmer.Run),
            Outcome.Run(Probe),
            Outcome.Run(leader.ReplaceIfExited),
            Outcome.Run(leader.ReplaceIfSilent),
            Outcome.Run(stopping => leader.ShowReachability(() => Log.Voters.Ids.Contains(Id), stopping)),
            Outcome.Run(new SlowDiskTransfer(_raft, Log, View, Leadership, Client, _logger).Run),
            Outcome.Run(async stopping => Outcome.Fail((await Log.Failed.WaitAsync(stopping)).Message)),
        ]);
    }

    public RaftLogEngine Attach(Replica replica, Follower follower, KnownLeader known)
    {
        var records = new RaftLogEngine(
            _raft, Log, View, News, Outcome, Leadership, Fetcher, _admission, Witnesses, replica, follower, known, _logger);
        (Stored.Replica, News.OnRequest, News.Spans) = (replica, records.OnHeartbeat, replica.Feed.Spans);
        return records;
    }

    public async ValueTask DisposeAsync()
    {
        if (_node is not null)
        {
            Leadership.StopServing();
            await Leadership.Leave();

            // The successor may need this member's vote.
            for (var waits = 0; waits < 20 && Leadership.HasJustResigned && !News.LastRequest.IsWithin(Options.Times.HeartbeatInterval); waits++)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(10));
            }
        }

        Outcome.Dispose();
        await (_node?.DisposeAsync() ?? default);
        await Port.Close();
        await Task.WhenAll([.. _background, Fetcher.Fetching]);
        _sender.Dispose();
        Client.Dispose();
        Log.Dispose();
    }

    private MemberStatus Status() =>
        new() { IsReady = Leadership.IsReady, Silo = Silo, FlushMicroseconds = (long)Log.Flushes.Median.TotalMicroseconds };

    // The stored timeout must cover every promise in force: a longer one is stored before the first promise, and a shorter one after the last long promise.
    private async Task StoreElectionTimeout(CancellationToken stopping)
    {
        var (previous, current) = (_raft.PreviousElectionTimeout, Options.Times.ElectionTimeout);
        if (current != previous)
        {
            await Task.Delay(current < previous ? previous : TimeSpan.Zero, stopping);
            Options.Directory.WriteIdentity(new Identity(Identity) { ElectionTimeoutMilliseconds = (long)current.TotalMilliseconds });
        }
    }

    private async Task Register(CancellationToken stopping)
    {
        for (var retries = new RetryLog("the cluster", _logger); ; stopping.ThrowIfCancellationRequested())
        {
            try
            {
                await State.Change((next, _) =>
                {
                    if (Options.IsReadReplica)
                    {
                        ReadReplicas.Admit(next, Id, Options);
                    }

                    var row = next.Find(Id) ?? throw new EngineFailedException(MemberErrors.Removed(Options, Id));
                    if (row.HasStarted() && row.DirectoryId != Identity.DirectoryId)
                    {
                        throw new EngineFailedException(MemberErrors.DataLost(Options, Id));
                    }

                    ClusterVersion.Require(next.Version);
                    (row.Name, row.DirectoryId, row.IsWitness) = (Options.Name, Identity.DirectoryId, Identity.IsWitness);
                    (row.Release, row.MaxVersion) = (Options.Release, Options.HoldsUpgrade ? next.HeldVersion() : ClusterVersion.Supported);
                    (row.HostsOnlyStore, row.IsReadReplica) = (!Options.FailsOverGrains, Options.IsReadReplica);
                    next.RaiseVersion();
                    next.RetireSilos(silo => silo.MemberId == Id);
                });
                return;
            }
            catch (EngineUnavailableException exception) when (!stopping.IsCancellationRequested)
            {
                retries.Failed($"{exception.Message}. A majority of the voters must be running");
            }
        }
    }

    // Keeps a connection to each member ready for an election, and lets a removed member find out.
    private async Task Probe(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(ProbeInterval);
        do
        {
            await Task.WhenAll(View.Latest.Members.Where(row => row.Id != Id && (row.HasStarted() || Log.Voters.Ids.Contains(row.Id))).Select(row => Client.StatusOf(row.Id, stopping)));
            _sender.Expire();
            if (_admission.WitnessLog is { } own)
            {
                Witnesses.Record(Id, own);
            }
        }
        while (await timer.WaitForNextTickAsync(stopping));
    }
}
