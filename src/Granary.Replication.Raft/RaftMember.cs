using System.Collections.Concurrent;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Raft.Wire;
using Granary.Replication.Roles;
using Granary.Storage.Replicas;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Raft;

/// <summary>The parts of one running member, and their life cycle. They need neither a silo nor a replica, so a witness consists of them alone.</summary>
internal sealed class RaftMember : IAsyncDisposable
{
    private readonly ConcurrentDictionary<ulong, LastSeen> _probedBy = new();
    private readonly IPortBinding _binding;
    private readonly ListedMembers _listed;
    private readonly PeerGate _gate;
    private readonly RaftOptions _raft;
    private readonly NetworkTransport _transport;
    private readonly LeaderHandover _handover;
    private readonly ReplicaSender _sender;
    private readonly LogTrimmer _trimmer;
    private readonly LogAdmission _admission;
    private readonly ILogger _logger;
    private readonly List<Task> _background = [];
    private RaftNode? _node;
    private volatile string _silo = "";
    private volatile bool _isRegistered;

    /// <summary>Takes an open log and an open binding of the port, and closes both at its end.</summary>
    public RaftMember(RaftEngineOptions options, Identity identity, RaftLog log, PeerPort port, IPortBinding binding, ILogger logger)
    {
        Options = options;
        Identity = identity;
        Log = log;
        Port = port;
        _binding = binding;
        _logger = logger;
        View = new ClusterView(log, identity.Cluster);
        Published = new PublishedIndex(log);
        _listed = new ListedMembers(options);
        var replicas = new ReadReplicaAccess(View, () => Stored.Replica?.State.Auth, () => RaftLeader!.Won is { IsFree: false }, logger);
        _gate = new PeerGate(options, identity, View, _listed, replicas, Lifetime);
        _raft = new RaftOptions(Id, options.Times)
        {
            Clock = options.Clock,
            HasLowElectionPriority = options.IsWitness,
            ElectionTimeoutOf = _gate.ElectionTimeoutOf,
            PreviousElectionTimeout = TimeSpan.FromMilliseconds(identity.ElectionTimeoutMilliseconds),
        };
        Witnesses = new WitnessLogs(options.Times.RequestTimeout, options.Clock, logger);
        _admission = new LogAdmission(log, options);
        Client = new PeerClient(_gate, options.Times, Witnesses.Record, binding.ConnectionLogger);
        _transport = new NetworkTransport(Client, Published);
        var states = new ClusterStateServer(_raft, log, View);
        _handover = new LeaderHandover(_raft, log, View, Client, states, logger);
        var alignment = new VoterAlignment(_raft, log, View, states, _handover, Client, options.Host, logger);
        RaftLeader = new RaftLeader(_raft, log, View, Published, states, _handover, alignment, binding, NewFeeds);
        State = new ClusterStateClient(_raft, RaftLeader, Client, View, Contact, Lifetime);
        VoteRelease = new VoteRelease(_raft, log, View, RaftLeader, Client, logger);
        _sender = new ReplicaSender(Stored, options.Disk, options.Clock, logger);
        var retention = new LogRetention(options, Stored, logger);
        log.Retained = retention.Entries;
        _trimmer = new LogTrimmer(options, log, Published, Stored, retention);
        LogErasure = new RaftLogErasure(options, log, Published, _trimmer, retention, AreAllUp);
        var spool = new SnapshotSpool(options.Directory.SnapshotPath);
        Fetcher = new ReplicaFetcher(Id, options, Stored, spool, _trimmer, Client, View, Published, Lifetime, logger);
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

    public EngineLifetime Lifetime { get; } = new();

    public RaftLog Log { get; }

    public PeerPort Port { get; }

    public IPeerGate Gate => _gate;

    public PeerClient Client { get; }

    public ClusterView View { get; }

    public ClusterStateClient State { get; }

    public PublishedIndex Published { get; }

    public LeaderContact Contact { get; } = new();

    public RaftLeader RaftLeader { get; }

    public VoteRelease VoteRelease { get; }

    public StoredReplica Stored { get; } = new();

    public ReplicaFetcher Fetcher { get; }

    public WitnessLogs Witnesses { get; }

    public ILogErasure LogErasure { get; }

    /// <summary>Completes when the cluster state has this process's data directory and release, and no earlier silo.</summary>
    public Task Registered { get; private set; } = Task.CompletedTask;

    public async Task Start(CancellationToken cancellationToken)
    {
        ClusterVersion.Require(View.Known.Version);
        await new OtherStoreCheck(Options, Identity, View.Latest, _logger).RefuseCopy(cancellationToken);
        var soleVoter = new SoleVoterCheck(Options, Id, Log, View, _listed);
        await soleVoter.Run(isLeading: false, cancellationToken);
        var storing = Lifetime.Run(StoreElectionTimeout);
        _background.Add(storing);
        if (Options.Times.ElectionTimeout > _raft.PreviousElectionTimeout)
        {
            await storing;
        }

        Lifetime.ThrowIfFailed();

        // The library logs each failed request, several times a second. The engine logs the changes that matter instead.
        var node = _node = await RaftNode.Start(Log, _raft, _transport, Fetcher, NullLogger.Instance, cancellationToken);
        var requests = new PeerRequests(
            Identity.Cluster.ClusterId, Options.Times, Log, node, Published, Contact, RaftLeader, VoteRelease, Discover, _sender,
            _admission, Port, Status);
        var leader = new LeaderFailureDetector(node, Contact, Client, _gate, Options.Times);
        var maxRequestBytes = MessageLimits.OfRequest(Options.Journal(Options.Directory.Path).MaxRecordBytes);
        var server = new PeerServer(_gate, maxRequestBytes, requests.Handle, leader.OnClosed, _logger);
        var registration = new MemberRegistration(Options, Identity, State, _listed, isLogEmpty: Log.LastIndex == 0, _logger);
        _background.AddRange(
        [
            _binding.Serve(server, Lifetime, stopping => leader.ShowReachability(() => Log.Voters.Ids.Contains(Id), stopping)),
            Registered = Lifetime.Run(stopping => Register(registration, stopping)),
            Lifetime.Run(stopping => RaftLeader.Run(node, stopping)),
            Lifetime.Run(_trimmer.Run),
            Lifetime.Run(Probe),
            Lifetime.Run(leader.ReplaceIfExited),
            Lifetime.Run(leader.ReplaceIfSilent),
            Lifetime.Run(new SlowDiskTransfer(_raft, Log, View, RaftLeader, Client, _logger).Run),
            Lifetime.Run(async stopping => Lifetime.Fail((await Log.Failed.WaitAsync(stopping)).Message)),
        ]);

        // The port is open by now, so of two members that start concurrently, at least one finds the other.
        if (_listed.IsCurrent)
        {
            await Task.WhenAll(
                new OtherStoreCheck(Options, Identity, View.Latest, _logger).Run(cancellationToken),
                soleVoter.Run(isLeading: true, cancellationToken));
            _background.Add(Lifetime.Run(soleVoter.Repeat));
        }
    }

    public RaftLogEngine Attach(Replica replica, Follower follower, KnownLeader known)
    {
        var records = new RaftLogEngine(
            _raft, Log, View, Published, Contact, Lifetime, RaftLeader, Fetcher, _admission, Witnesses, replica, follower, known, _logger);
        Stored.Replica = replica;
        Contact.OnRequest = records.OnHeartbeat;
        Published.Spans = replica.Feed.Spans;
        return records;
    }

    /// <summary>Whether another member's probes arrive. Each of its rounds may wait an election timeout for a third member.</summary>
    public bool IsProbedBy(ulong member) =>
        _probedBy.TryGetValue(member, out var probed) && probed.IsWithin((2 * _binding.ProbeInterval) + Options.Times.ElectionTimeout);

    public async ValueTask DisposeAsync()
    {
        if (_node is not null)
        {
            RaftLeader.StopServing();
            await RaftLeader.Leave();

            // The successor may need this member's vote.
            for (var waits = 0; waits < 20 && IsSuccessorCampaigning(); waits++)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(10));
            }
        }

        Lifetime.Dispose();
        await (_node?.DisposeAsync() ?? default);
        await _binding.Close();
        await Task.WhenAll([.. _background, Fetcher.Fetching]);
        _sender.Dispose();
        Client.Dispose();
        Log.Dispose();
    }

    private bool AreAllUp() => View.Known.Members.All(row => row.Id == Id || IsProbedBy(row.Id));

    private bool IsSuccessorCampaigning() => _handover.HasJustResigned && !Contact.LastRequest.IsWithin(Options.Times.HeartbeatInterval);

    private MemberFeeds NewFeeds(RaftTerm term, CancellationToken termEnded) =>
        new(_raft, Log, View, Published, _transport, Lifetime, term, termEnded);

    private async Task Register(MemberRegistration registration, CancellationToken stopping)
    {
        await registration.Run(View.Latest, stopping);
        _isRegistered = true;
    }

    private async Task<StateResult> Discover()
    {
        // Read first, so that the state is at least as new.
        var isRegistered = _isRegistered;
        var result = await State.Discover();
        result.IsRegistered = isRegistered;
        result.ListedPeerUrls.Add(_listed.Urls);
        return result;
    }

    private MemberStatus Status(ulong caller)
    {
        if (View.Known.Find(caller) is not null)
        {
            _probedBy.GetOrAdd(caller, static _ => new LastSeen()).Mark();
        }

        return new MemberStatus
        {
            IsReady = RaftLeader.IsReady,
            Silo = Silo,
            FlushMicroseconds = (long)Log.Flushes.Median.TotalMicroseconds,
            HasClients = Options.Host is { HasClients: true },
            DeclinesVote = Options.Host?.DeclinesVote ?? !(Options.IsWitness || RaftLeader.IsReady),
        };
    }

    // The stored timeout must cover every promise in force: a longer one is stored before the first promise, and a shorter one after the last long promise.
    private async Task StoreElectionTimeout(CancellationToken stopping)
    {
        var previous = _raft.PreviousElectionTimeout;
        var current = Options.Times.ElectionTimeout;
        if (current != previous)
        {
            await Task.Delay(current < previous ? previous : TimeSpan.Zero, stopping);
            Options.Directory.WriteIdentity(new Identity(Identity) { ElectionTimeoutMilliseconds = (long)current.TotalMilliseconds });
        }
    }

    // Keeps a connection to each member ready for an election, and lets a removed member find out.
    private async Task Probe(CancellationToken stopping)
    {
        using var timer = new PeriodicTimer(_binding.ProbeInterval, CoarseClock.Instance);
        do
        {
            await Task.WhenAll(MemberFeeds.Receivers(Id, Log, View.Latest).Select(row => Client.StatusOf(row.Id, stopping)));
            _sender.Expire();
            if (_admission.WitnessLog is { } own)
            {
                Witnesses.Record(Id, own);
            }
        }
        while (await timer.WaitForNextTickAsync(stopping));
    }
}
