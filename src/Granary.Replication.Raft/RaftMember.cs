using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Membership;
using Granary.Replication.Raft.Network;
using Granary.Replication.Raft.Records;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Raft.Storage;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Replication.Raft;

/// <summary>The parts of one running member, and their life cycle. They need neither a silo nor a replica, so a witness consists of them alone.</summary>
internal sealed class RaftMember : IAsyncDisposable
{
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    private readonly PeerGate _gate;
    private readonly ILogger _logger;
    private readonly List<Task> _background = [];
    private RaftNode? _node;
    private volatile string _silo = "";

    /// <summary>Takes over an open log and a bound port.</summary>
    public RaftMember(RaftEngineOptions options, Identity identity, RaftLog log, PeerPort port, ILogger logger)
    {
        (Options, Identity, Log, Port, _logger) = (options, identity, log, port, logger);
        View = new ClusterView(log, identity.Cluster);
        News = new LeaderNews(log);
        _gate = new PeerGate(options, identity, View, Outcome);
        RaftOptions = new RaftOptions(Id, options.Times)
        {
            IsReluctant = options.IsWitness,
            ElectionTimeoutOf = _gate.ElectionTimeoutOf,
            PreviousElectionTimeout = TimeSpan.FromMilliseconds(identity.ElectionTimeoutMilliseconds),
        };
        Witnesses = new WitnessLogs(options.Times.RequestTimeout, logger);
        Admission = new LogAdmission(log, options);
        Client = new PeerClient(_gate, options, Witnesses.Record, logger);
        Transport = new NetworkTransport(Client, News);
        State = new ClusterStateClient(this);
        Leadership = new Leadership(this, logger);
        Sender = new ReplicaSender(Stored);
        Fetcher = new ReplicaFetcher(this, new SnapshotSpool(options.Directory.SnapshotPath), logger);
        Trimmer = new LogTrimmer(this);
    }

    public RaftEngineOptions Options { get; }

    public RaftOptions RaftOptions { get; }

    public Identity Identity { get; }

    public ulong Id => Identity.MemberId;

    public MemberRow? Self => View.Known.Find(Id);

    /// <summary>The address of this process's silo; empty while it has none.</summary>
    public string Silo
    {
        get => _silo;
        set => _silo = value;
    }

    /// <summary>What this member reports about its log; null if it is not a witness.</summary>
    public WitnessLog? OwnWitnessLog => Options.IsWitness ? new() { Bytes = Log.SizeBytes, LimitBytes = Options.WitnessLogBytes } : null;

    public EngineOutcome Outcome { get; } = new();

    public RaftLog Log { get; }

    public PeerPort Port { get; }

    public PeerClient Client { get; }

    public NetworkTransport Transport { get; }

    public ClusterView View { get; }

    public ClusterStateClient State { get; }

    public LeaderNews News { get; }

    public Leadership Leadership { get; }

    public StoredReplica Stored { get; } = new();

    public ReplicaSender Sender { get; }

    public ReplicaFetcher Fetcher { get; }

    public LogTrimmer Trimmer { get; }

    public LogAdmission Admission { get; }

    public WitnessLogs Witnesses { get; }

    /// <summary>Receives the term of each request from a leader.</summary>
    public Action<long>? OnHeartbeat { get; set; }

    /// <summary>Completes when the cluster state has this process's data directory and release, and no earlier silo.</summary>
    public Task Registered { get; private set; } = Task.CompletedTask;

    public async Task Start(CancellationToken cancellationToken)
    {
        ClusterVersion.Require(View.Known.Version);
        var storing = Outcome.Run(StoreElectionTimeout);
        _background.Add(storing);
        await (Options.Times.LeaseTime > RaftOptions.PreviousElectionTimeout ? storing : Task.CompletedTask);
        Outcome.ThrowIfFailed();

        // The library logs each failed request, several times a second. The engine logs the changes that matter instead.
        var node = _node = await RaftNode.Start(Log, RaftOptions, Transport, Fetcher, NullLogger.Instance, cancellationToken);
        Port.Start(new PeerServer(_gate, Options, new PeerRequests(this, node).Handle, _logger).Serve);
        _background.AddRange(
        [
            Registered = Outcome.Run(Register),
            Outcome.Run(stopping => Leadership.Run(node, stopping)),
            Outcome.Run(Trimmer.Run),
            Outcome.Run(Probe),
            Outcome.Run(async stopping => Outcome.Fail((await Log.Failed.WaitAsync(stopping)).Message)),
        ]);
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
        await Port.DisposeAsync();
        await Task.WhenAll([.. _background, Fetcher.Fetching]);
        Sender.Dispose();
        Client.Dispose();
        Log.Dispose();
        News.Dispose();
    }

    // The stored timeout must cover every promise in force: a longer one is stored before the first promise, and a shorter one after the last long promise.
    private async Task StoreElectionTimeout(CancellationToken stopping)
    {
        var (previous, current) = (RaftOptions.PreviousElectionTimeout, Options.Times.LeaseTime);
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
                    var row = next.Find(Id) ?? throw new EngineFailedException(MemberErrors.Removed(Options, Id));
                    if (row.HasStarted() && row.DirectoryId != Identity.DirectoryId)
                    {
                        throw new EngineFailedException(MemberErrors.DataLost(Options, Id));
                    }

                    ClusterVersion.Require(next.Version);
                    (row.Name, row.DirectoryId, row.IsWitness) = (Options.Name, Identity.DirectoryId, Identity.IsWitness);
                    (row.Release, row.MaxVersion) = (Options.Release, ClusterVersion.Supported);
                    row.HostsOnlyStore = !Options.FailsOverGrains;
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
            Sender.Expire();
            if (OwnWitnessLog is { } own)
            {
                Witnesses.Record(Id, own);
            }
        }
        while (await timer.WaitForNextTickAsync(stopping));
    }
}
