using Granary.Replication;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Replication.Raft.Snapshots;
using Granary.Replication.Raft.Wire;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Raft.Tests.Simulation;

/// <summary>One run of a member, from its start to its crash. Its state machine is the applied index; the checker sees every entry that it applies.</summary>
internal sealed class MemberProcess(SimulatedCluster cluster, SimulatedMember member) : IRaftTransport, ISnapshotFetcher, IAsyncDisposable
{
    private readonly CancellationTokenSource _crashed = new();
    private readonly Lock _gate = new();
    private long _applied = member.CheckpointIndex.Value;
    private Task _fetching = Task.CompletedTask;
    private Task _running = Task.CompletedTask;
    private volatile RaftTerm? _term;

    public ulong Id => member.Id;

    public RaftLog Log { get; } = new(member.Disk.Open, cluster.Safeguards);

    public RaftNode Node { get; private set; } = null!;

    public PublishedIndex Published { get; private set; } = null!;

    public bool IsWitness => Id == cluster.Witness;

    public CancellationToken Crashed => _crashed.Token;

    /// <summary>The term in which this process believes that it is the leader, or null.</summary>
    public RaftTerm? Term => _term is { TermEnded.IsCancellationRequested: false } term ? term : null;

    public RaftIndex Applied
    {
        get => new(Interlocked.Read(ref _applied));
        private set => Interlocked.Exchange(ref _applied, value.Value);
    }

    public FreezableClock Clock { get; } = new();

    public async Task Start()
    {
        var options = new RaftOptions(Id, cluster.Times)
        {
            MaxBatchBytes = cluster.MaxBatchBytes,
            Clock = Clock,
            HasLowElectionPriority = IsWitness,
        };
        Published = new PublishedIndex(Log);
        Log.Retained = TemporaryEntries.Create();
        Node = await RaftNode.Start(Log, options, this, this, NullLogger.Instance, Crashed);
        _running = Task.WhenAll(Task.Run(Apply), Task.Run(Lead));
    }

    /// <summary>Makes the state machine durable, and trims the log up to it.</summary>
    public Task Checkpoint()
    {
        lock (_gate)
        {
            Trim();
            member.CheckpointIndex = Applied;
            return Log.Checkpoint(Log.Base);
        }
    }

    /// <summary>Trims the log in memory only, as far as possible.</summary>
    public void Trim()
    {
        lock (_gate)
        {
            if (!cluster.Publishes)
            {
                Log.Trim(RaftIndex.Min(Applied, Log.CommitIndex));
                return;
            }

            var (before, commit) = (Log.Base, Log.CommitIndex);
            var entries = Log.Read(before.Index + 1, commit, long.MaxValue).Entries;
            foreach (var (offset, entry) in entries.Index())
            {
                cluster.Checker.Applied(Id, Log.Term, before.Index + 1 + offset, entry);
            }

            var record = entries.Take((int)(Applied - before.Index)).Max(static entry => EntryPayload.GroupOf(entry)?.Last)
                ?? EntryPayload.LastRecordOf(before);
            LogTrimmer.Trim(Log, Published.Publication, IsWitness ? RecordIndex.MaxValue : record, limit: 0, IsWitness, Retain);

            // A later base may be that of a snapshot which has arrived meanwhile.
            var last = Log.Base;
            if (last.Index > before.Index && last.Index <= before.Index + entries.Count)
            {
                cluster.Checker.Trimmed(Id, last, IsWitness ? last.Index : Applied);
                if (IsWitness)
                {
                    cluster.Checker.WitnessTrimmed(Id, last);
                }
            }

            Applied = RaftIndex.Max(Applied, last.Index);
        }
    }

    /// <summary>Applies the entries up to a committed one as the leader, and then lets the followers do so.</summary>
    public void Publish(RaftIndex index, TermNumber term)
    {
        cluster.Checker.Published(index);
        ApplyThrough(index);
        Published.Publish(index, term);
    }

    /// <summary>Adopts the publication that a leader's request carries.</summary>
    public void Receive(Publication? publication)
    {
        if (cluster.Publishes && publication is not null)
        {
            Published.Learn(publication);

            // It may wait for a stalled disk, until the process crashes.
            _ = Published.Deliver(Crashed);
        }
    }

    public Task<RaftResponse> Send(ulong to, RaftRequest request, CancellationToken cancellationToken) => cluster.Network.Send(this, to, request, cancellationToken);

    public bool HasOrFetches(SnapshotMetadata snapshot, ulong source)
    {
        var index = snapshot.Index;
        lock (_gate)
        {
            if (IsWitness && !Crashed.IsCancellationRequested)
            {
                member.CheckpointIndex = Applied = RaftIndex.Max(Applied, index);
            }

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

        // DotNext keeps the failure of the crashed disk, and throws it again from its properties.
        if (_running.Exception?.InnerExceptions.Any(static one => one.GetBaseException().Message != SimulatedDisk.CrashMessage) is true)
        {
            cluster.Checker.Report("unexpected exception", $"{_running.Exception}");
        }

        await Node.DisposeAsync();
        Log.Dispose();
    }

    private void Retain(RaftIndex previousIndex, TermNumber previousTerm, RaftEntry entry)
    {
        if (!Crashed.IsCancellationRequested)
        {
            Log.Retained!.Add(previousIndex, previousTerm, entry);
            Log.Retained.Discard(replicated: 0, cluster.RetainedBytes);
        }
    }

    private void Fetch(ulong source)
    {
        // A witness has no snapshot, so any other member's will do.
        var index = cluster.Running.Where(other => source == cluster.Witness ? !other.IsWitness : other.Id == source)
            .Where(other => !cluster.Network.IsBlocked(other.Id, Id))
            .Max(static other => (RaftIndex?)other.Applied) ?? 0;
        lock (_gate)
        {
            if (!Crashed.IsCancellationRequested && index > 0)
            {
                member.CheckpointIndex = Applied = RaftIndex.Max(Applied, index);
                cluster.CountSnapshot();
            }
        }
    }

    private async Task Apply()
    {
        while (true)
        {
            var change = Task.WhenAny(Log.NextCommit, Published.NextPublication);
            ApplyThrough(cluster.Publishes ? Published.ApplicableIndex : Log.CommitIndex);
            await change.WaitAsync(Crashed);
        }
    }

    private void ApplyThrough(RaftIndex index)
    {
        lock (_gate)
        {
            var slice = Log.Read(Applied + 1, index, long.MaxValue);
            if (slice.Snapshot is { Index: var first })
            {
                throw new InvalidOperationException($"The log of member {Id} starts after {first}, but it has applied only {Applied}.");
            }

            foreach (var entry in slice.Entries)
            {
                cluster.Checker.Applied(Id, Log.Term, ++Applied, entry);
                if (cluster.Publishes && Checker.IsWrite(entry))
                {
                    cluster.Checker.MadeVisible(Id, Applied);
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
            using var either = CancellationTokenSource.CreateLinkedTokenSource(Crashed, term.TermEnded);
            try
            {
                await Serve(term, either.Token);
            }
            catch (OperationCanceledException) when (!Crashed.IsCancellationRequested)
            {
                // The term is over.
            }
        }
    }

    private async Task Serve(RaftTerm term, CancellationToken termEnded)
    {
        if (cluster.Publishes && Log.LastCommitted is var first && first.Term == term.Number)
        {
            Publish(first.Index, first.Term);
        }

        _term = term;
        var rows = cluster.Members.Select(one => new MemberRow { Id = one.Id, IsWitness = one.Id == cluster.Witness });
        while (cluster.Publishes)
        {
            MemberFeeds.PublishProgress(Id, Log, new ClusterState { Members = { rows } }, term, Published);
            var successor = Log.Voters.Ids.FirstOrDefault(id => term.IsActive(id) && term.MatchOf(id) >= Log.CommitIndex);
            await (IsWitness && successor != 0 ? term.Resign(successor) : Task.CompletedTask);
            await Task.Delay(cluster.Times.HeartbeatInterval, termEnded);
        }

        await Task.Delay(Timeout.Infinite, termEnded);
    }
}
