using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Granary.Api.Metrics;
using Granary.Backup.Uploading;
using Granary.Hosting.Data;
using Granary.Hosting.Engines;
using Granary.Hosting.NamedStores.Routing;
using Granary.Mvcc.Auth;
using Granary.Platform;
using Granary.Replication;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Stores;
using Granary.Replication.Raft.Wire;
using Granary.Settings;
using Granary.Storage.Replicas.Records;

namespace Granary.Hosting.NamedStores.Replicas;

/// <summary>Keeps one replica of a named store open. A failure closes only this replica, which is then opened again.</summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and may be canceled after the runner has ended.")]
internal sealed partial class ReplicaRunner : IReplicaHost
{
    private static readonly Backoff Retries = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(30));
    private static readonly Backoff Steps = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(1));

    // A replica whose store has no leader must not keep others from opening.
    private static readonly TimeSpan MaxTurnWithoutProgress = TimeSpan.FromSeconds(5);

    private readonly StoreEnvironment _environment;
    private readonly StoreCatalog _catalog;
    private readonly StoreLoggers _loggers;
    private readonly ILogger _logger;
    private readonly Signal _changed = new();
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _firstAttempt = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile StoreRow _row;
    private volatile OpenReplica? _open;
    private volatile bool _isServing;
    private volatile string _error = "";

    // Completed when the catalog asks for a recovery, which applies only at the engine's start.
    private volatile TaskCompletionSource _forced = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public ReplicaRunner(StoreEnvironment environment, StoreRow row)
    {
        _environment = environment;
        _catalog = environment.Catalog;
        _row = row;
        _loggers = new StoreLoggers(environment.Server.Diagnostics.Loggers, row.Name);
        _logger = _loggers.CreateLogger("Granary");
        ReplicaId = row.ReplicaOn(_catalog.Host)!.Id;
        FirstAttempt = Own.ServesClients() ? _firstAttempt.Task : Task.CompletedTask;
        Ended = Task.Run(Run);
    }

    public ulong ReplicaId { get; }

    public StoreRow Row => _row;

    /// <summary>Completes when a replica that its store relies on has opened or failed for the first time.</summary>
    public Task FirstAttempt { get; }

    public Task Ended { get; }

    /// <summary>Null unless the replica is open.</summary>
    public ServerStorage? Storage => _isServing ? _open?.Storage : null;

    /// <summary>Null unless the replica is open.</summary>
    public ReplicaClients? Clients => _isServing ? _open?.Clients : null;

    /// <summary>Null unless the replica is open.</summary>
    public TimeSpan? BackupLag => _isServing ? _open?.Backup?.Lag : null;

    /// <summary>Null unless the replica is open.</summary>
    public ReplicaTraffic? Traffic => _isServing ? _open?.Traffic : null;

    /// <summary>Null unless the replica is open.</summary>
    public RpcMetrics? Calls => _isServing ? _open?.Calls : null;

    /// <summary>Whether a client's call could succeed now.</summary>
    public bool HasLeader => Storage is { Leadership.IsLeaderAlive: true } && _open?.Raft is { IsLagging: false };

    public long? SizeBytes
    {
        get
        {
            try
            {
                return Storage?.Replica is { } replica ? replica.Sizes.InUseBytes(replica.Store.SizeBytes) : null;
            }
            catch (ObjectDisposedException)
            {
                // The replica has just closed.
                return null;
            }
        }
    }

    public int Version => _catalog.State.Version;

    public bool HasClients => Clients is { IsClosed: false };

    // A store that is being created has no availability to protect, and is ready sooner if its replicas vote while they open.
    public bool DeclinesVote => Own.Phase == ReplicaPhase.Leaving || (_row.IsReady && !IsFollowing);

    public bool IsEstablished => Own.ServesClients();

    public IEnumerable<ulong> ExpectedVoters => _row.ExpectedVoters().Select(static replica => replica.Id);

    private ReplicaRow Own => _row.Find(ReplicaId)!;

    private bool LacksDiskSpace => _environment.Server.Disk.Capacity() != DiskCapacity.Writes;

    private bool IsFollowing => _isServing && _open?.Raft is { Member.RaftLeader.IsReady: true } && !LacksDiskSpace;

    public bool IsDispensable(ulong replica) => _row.Find(replica)?.IsDispensable() is true;

    public bool HasSpaceToLoad(long bytes)
    {
        var disk = _environment.Headroom();
        return disk.ToStore(bytes) <= disk.SpareBytes;
    }

    public IEnumerable<string> PeerUrlsOf(ulong replica) => _row.Find(replica) is { } other ? _catalog.PeerUrlsOf(other.Host) : [];

    public bool IsReachedBy(ulong replica) => _row.Find(replica) is { } other && _catalog.IsReachedBy(other.Host);

    /// <summary>Adopts the store's current row, which must have this replica.</summary>
    public void Update(StoreRow row)
    {
        var before = Interlocked.Exchange(ref _row, row);
        if (row.IsForced && !before.IsForced)
        {
            // A recovery can bring back a replica that was leaving.
            _loggers.IsMuted = false;
            _forced.TrySetResult();
        }

        if (!row.Equals(before))
        {
            _changed.Notify();
        }
    }

    /// <param name="isRetired">Whether the store was deleted or has moved away, so that its last errors are of no interest.</param>
    public Task Stop(bool isRetired)
    {
        if (isRetired && !_loggers.IsMuted)
        {
            Log.Retired(_logger);
            _loggers.IsMuted = true;
        }

        _ = _stopping.CancelAsync();
        return Ended;
    }

    public ReplicaReport Report()
    {
        var storage = Storage;

        // Without a quorum, a replica has its data open but does not serve.
        var state = _open?.Storage?.Replica.State;
        var raft = _open?.Raft;
        return new ReplicaReport
        {
            Id = ReplicaId,
            IsOpen = storage is not null,
            IsLeader = storage is { Log.IsLeading: true },
            Revision = state?.Revision ?? 0,
            SizeBytes = SizeBytes ?? 0,

            // An attempt that fetches the store has got past the previous one's error.
            Error = _open is { ReceivedBytes: > 0 } ? "" : _error,
            ReceivedBytes = _open?.ReceivedBytes ?? 0,
            HasRecentLeader = raft is { HasRecentLeader: true },
            IsLagging = raft is { IsLagging: true },
            Load = Traffic?.PerSecond(),
            IsNeverCompacted = state is { CompactedRevision: <= 0 },
            IsMostlyHistory = storage?.Replica.Sizes is { } sizes && sizes.RetainedBytes > 4 * sizes.LiveBytes,
            IsCutOff = raft is { IsCutOff: true },
            LacksDiskSpace = LacksDiskSpace || storage?.Log.NoSpaceReason is not null,
            CommitIndex = raft?.Member.Log.CommitIndex.Value ?? 0,
            Voters = { raft?.Member.Log.Voters.Ids ?? [] },
            RetainedBytes = storage?.Replica.Sizes.RetainedBytes ?? 0,
            LacksAuth = state is { Auth.IsEnabled: false },
            Alarms = { state?.Alarms.Select(static alarm => alarm.Alarm.ToString().ToUpperInvariant()).Distinct() ?? [] },
        };
    }

    private async Task Run()
    {
        var failures = 0;
        while (!_stopping.IsCancellationRequested)
        {
            var start = Stopwatch.GetTimestamp();
            var failure = await Attempt();
            _firstAttempt.TrySetResult();
            if (failure is not null)
            {
                if (failure != _error)
                {
                    Log.Failed(_logger, failure);
                }

                _error = failure;
                failures = Stopwatch.GetElapsedTime(start) > Retries.Longest ? 1 : failures + 1;
                await _forced.Task.WaitAsync(Retries.After(failures), _stopping.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
    }

    // Returns why the replica has closed; null if that was on request.
    private async Task<string?> Attempt()
    {
        using var attempt = CancellationTokenSource.CreateLinkedTokenSource(_stopping.Token);
        Interlocked.Exchange(ref _forced, new(TaskCreationOptions.RunContinuationsAsynchronously));
        var serving = OpenAndServe(attempt.Token);
        if (await Task.WhenAny(serving, _forced.Task) != serving)
        {
            await attempt.CancelAsync();
        }

        try
        {
            return await serving;
        }
        catch (Exception exception)
        {
            return attempt.IsCancellationRequested ? null : SystemErrors.Describe(exception);
        }
    }

    private async Task<string> OpenAndServe(CancellationToken cancellationToken)
    {
        await using var open = new OpenReplica(_environment, _row, this, _loggers);
        try
        {
            _open = open;
            await OpenInTurn(open, cancellationToken);
            await open.Start(cancellationToken);
            var recoveredTo = _row.IsForced ? _row.RecoveryRevision : 0;
            await RecoveryBump.Append(recoveredTo, open.Storage!.Replica, open.Storage.Log).WaitAsync(cancellationToken);
            _error = "";
            _isServing = true;
            _firstAttempt.TrySetResult();
            Log.Opened(_logger, open.Storage!.Location, open.Storage.Replica.State.Revision);
            return await Serve(open, cancellationToken);
        }
        finally
        {
            _isServing = false;
            _open = null;
        }
    }

    private async Task OpenInTurn(OpenReplica open, CancellationToken cancellationToken)
    {
        var turns = Own.Phase == ReplicaPhase.Joining && _row.IsReady ? _environment.Transfers : _environment.Openings;
        await turns.WaitAsync(cancellationToken);
        var opening = Open();
        for (var received = -1L; !opening.IsCompleted && received != open.ReceivedBytes;)
        {
            received = open.ReceivedBytes;
            await opening.WaitAsync(MaxTurnWithoutProgress, CancellationToken.None).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        turns.Release();
        await opening;

        async Task Open()
        {
            await ReplicaDirectory.Prepare(_environment, _row.Id, ReplicaId, cancellationToken);
            await open.Open(cancellationToken);
        }
    }

    private async Task<string> Serve(OpenReplica open, CancellationToken cancellationToken)
    {
        var alignment = new ReplicaAlignment(_catalog, open.Raft!);
        var failed = open.WhenFailed();
        for (var steps = 1; !failed.IsCompleted; steps++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var changed = _changed.Next;
            await open.Apply(_row);
            if (Own.Phase == ReplicaPhase.Leaving && !open.Clients.IsClosed)
            {
                // Its removal is about to fail the engine.
                Log.Retired(_logger);
                _loggers.IsMuted = true;
                await open.Clients.Close();
            }

            var isAligned = await TryStep(alignment, cancellationToken);
            await Task.WhenAny(changed, failed, isAligned ? alignment.Due : Task.Delay(Steps.After(steps), CancellationToken.None))
                .WaitAsync(cancellationToken);
            steps = changed.IsCompleted ? 0 : steps;
        }

        return await failed;
    }

    private async Task<bool> TryStep(ReplicaAlignment alignment, CancellationToken cancellationToken)
    {
        try
        {
            return await alignment.Step(_row, cancellationToken);
        }
        catch (EngineUnavailableException)
        {
            // The engines report their missing leaders.
            return false;
        }
    }

    private static partial class Log
    {
        [LoggerMessage(20, LogLevel.Information, "serving: data in {Location}, revision {Revision}")]
        public static partial void Opened(ILogger logger, string location, long revision);

        [LoggerMessage(21, LogLevel.Error, "this replica has failed, and will be opened again: {Reason}")]
        public static partial void Failed(ILogger logger, string reason);

        [LoggerMessage(22, LogLevel.Information, "closing this replica, which was moved or deleted")]
        public static partial void Retired(ILogger logger);
    }
}
