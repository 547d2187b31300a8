using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Startup;
using Granary.Replication.Raft.Storage;
using Granary.Replication.Raft.Transport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Raft.Tests.Simulation;

/// <summary>One run of a member, from its start to its crash. Its state machine is the applied index; the checker sees every entry that it applies.</summary>
internal sealed class MemberProcess(SimulatedCluster cluster, SimulatedMember member) : IRaftTransport, ISnapshotFetcher, IAsyncDisposable
{
    private readonly CancellationTokenSource _crashed = new();
    private readonly Lock _gate = new();
    private long _applied = member.CheckpointIndex;
    private Task _fetching = Task.CompletedTask;
    private Task _running = Task.CompletedTask;
    private volatile RaftTerm? _term;

    public ulong Id => member.Id;

    public RaftLog Log { get; } = new(member.Disk.Open, cluster.Safeguards);

    public RaftNode Node { get; private set; } = null!;

    public CancellationToken Crashed => _crashed.Token;

    /// <summary>The term in which this process believes that it is the leader, or null.</summary>
    public RaftTerm? Term => _term is { Lost.IsCancellationRequested: false } term ? term : null;

    public long Applied => Interlocked.Read(ref _applied);

    public FreezableClock Clock { get; } = new();

    public async Task Start()
    {
        var options = new RaftOptions(Id, cluster.Times) { MaxBatchBytes = cluster.MaxBatchBytes, Clock = Clock };
        Node = await RaftNode.Start(Log, options, this, this, NullLogger.Instance, Crashed);
        _running = Task.WhenAll(Task.Run(Apply), Task.Run(Lead));
    }

    /// <summary>Makes the state machine durable, and trims the log up to it.</summary>
    public Task Checkpoint()
    {
        lock (_gate)
        {
            return Log.TrimDurably(Math.Min(member.CheckpointIndex = _applied, Log.CommitIndex));
        }
    }

    /// <summary>Trims the log in memory only.</summary>
    public void Trim() => Log.Trim(Math.Min(Applied, Log.CommitIndex));

    public Task<RaftResponse> Send(ulong to, RaftRequest request, CancellationToken cancellationToken) => cluster.Network.Send(this, to, request, cancellationToken);

    public bool HasOrFetches(LogBase snapshot, ulong source)
    {
        var index = snapshot.Index;
        lock (_gate)
        {
            _fetching = member.CheckpointIndex < index && _fetching.IsCompleted ? Task.Run(() => Fetch(source)) : _fetching;
            return member.CheckpointIndex >= index;
        }
    }

    /// <summary>Crashes the process: from this call on, nothing that it does reaches the disk or the network.</summary>
    public async ValueTask DisposeAsync()
    {
        lock (_gate)
        {
            _ = _crashed.CancelAsync();
        }

        member.Disk.Crash();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_running.IsFaulted)
        {
            cluster.Checker.Report("unexpected exception", $"{_running.Exception}");
        }

        await Node.DisposeAsync();
        Log.Dispose();
    }

    private void Fetch(ulong source)
    {
        var index = cluster.Network.IsBlocked(source, Id) ? 0 : cluster.ProcessOf(source)?.Applied ?? 0;
        lock (_gate)
        {
            if (!Crashed.IsCancellationRequested && index > 0)
            {
                member.CheckpointIndex = _applied = Math.Max(_applied, index);
                cluster.CountSnapshot();
            }
        }
    }

    private async Task Apply()
    {
        while (true)
        {
            await Log.WaitForCommit(Applied + 1, Crashed);
            lock (_gate)
            {
                var slice = Log.Read(_applied + 1, Log.CommitIndex, long.MaxValue);
                if (slice.Snapshot is not null)
                {
                    throw new InvalidOperationException($"The log of member {Id} starts after {slice.Snapshot.Index}, but its state machine is at {_applied}.");
                }

                foreach (var entry in slice.Entries)
                {
                    cluster.Checker.Applied(Id, Log.Term, Interlocked.Increment(ref _applied), entry);
                }
            }
        }
    }

    private async Task Lead()
    {
        while (true)
        {
            var term = await Node.WaitForLeadership(Crashed);
            cluster.Checker.ActsAsLeader(Id, term.Number);
            _term = term;
            using var either = CancellationTokenSource.CreateLinkedTokenSource(Crashed, term.Lost);
            await Task.Delay(Timeout.Infinite, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Crashed.ThrowIfCancellationRequested();
        }
    }
}
