using Granary.Mvcc.Errors;
using Granary.Replication;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.TestSupport;

namespace Granary.Raft.Tests.Simulation;

/// <summary>
/// A Raft cluster in one process, on simulated disks and a simulated network, under a <see cref="Checker"/>. The library runs on real timers, so a seed
/// repeats the faults but not their interleaving.
/// </summary>
internal sealed class SimulatedCluster : IAsyncDisposable
{
    public const int PayloadBytes = EntryPayload.GroupHeaderBytes + 1; // The length of its one empty record.

    private readonly VoterSet _founders;
    private long _proposals;
    private int _snapshots;

    /// <param name="voters">The number of founders, whose IDs start at 1.</param>
    /// <param name="spares">The number of further members, which start with empty logs.</param>
    /// <param name="seed">The seed of the disks and the network.</param>
    public SimulatedCluster(int voters, int spares = 0, int seed = 0)
    {
        _founders = new VoterSet(Enumerable.Range(1, voters).Select(static id => (ulong)id));
        Checker = new Checker(_founders);
        Network = new SimulatedNetwork(ProcessOf, Checker, new Random(seed));
        Members = [.. Enumerable.Range(1, voters + spares).Select(id => new SimulatedMember((ulong)id, new SimulatedDisk((ulong)id, Checker, new Random(seed + id))))];
    }

    public Safeguards Safeguards { get; init; } = Safeguards.All;

    public ClusterTimes Times { get; init; } =
        new() { ElectionTimeout = TimeSpan.FromMilliseconds(100), HeartbeatInterval = TimeSpan.FromMilliseconds(20) };

    public long MaxBatchBytes { get; init; } = 1 << 20;

    /// <summary>Whether most writes use the pipeline, whatever the round trip is.</summary>
    public bool IsPipelined { get; init; }

    /// <summary>Whether members apply and trim entries by the engine's rules, instead of as soon as they are committed.</summary>
    public bool Publishes { get; init; }

    /// <summary>The founder that has no state machine; 0 for none. It requires <see cref="Publishes"/>.</summary>
    public ulong Witness { get; init; }

    /// <summary>How much of the trimmed log each member keeps on disk. It requires <see cref="Publishes"/>.</summary>
    public long RetainedBytes { get; set; }

    public Checker Checker { get; }

    public SimulatedNetwork Network { get; }

    public IReadOnlyList<SimulatedMember> Members { get; }

    public IEnumerable<MemberProcess> Running => Members.Select(static member => member.Process).OfType<MemberProcess>();

    /// <summary>The process that leads the highest term, or null.</summary>
    public MemberProcess? Leader => Running.Select(static process => (process, process.Term)).Where(static one => one.Term is not null).OrderBy(static one => one.Term!.Number).LastOrDefault().process;

    /// <summary>The number of snapshots that members have fetched.</summary>
    public int Snapshots => _snapshots;

    public SimulatedMember this[ulong id] => Members[(int)id - 1];

    public MemberProcess? ProcessOf(ulong id) => this[id].Process;

    public void CountSnapshot() => Interlocked.Increment(ref _snapshots);

    /// <summary>Starts every member that is down.</summary>
    public Task StartAll() => Task.WhenAll(Members.Select(member => Start(member.Id)));

    /// <summary>Starts every member. Only one can campaign, until <see cref="SimulatedNetwork.BeforeDelivery"/> is replaced.</summary>
    /// <remarks>If a second founder deposed the first leader, the next election would wait for the election timeout.</remarks>
    public Task StartAllAndElect(ulong candidate)
    {
        Network.BeforeDelivery = (_, request) =>
            request is RaftRequest.PreVote && request.From != candidate ? throw new IOException("refused") : Task.CompletedTask;
        return StartAll();
    }

    public async Task Start(ulong id)
    {
        var member = this[id];
        if (member.Process is null)
        {
            var isFounding = member.CheckpointIndex == 0 && _founders.Ids.Contains(id);
            member.CheckpointIndex += isFounding ? 1 : 0;
            member.Disk.IsStalled = false;
            var process = new MemberProcess(this, member);
            Checker.Recovered(id, process.Log);
            await (isFounding ? process.Log.Bootstrap(_founders, term: 1) : Task.CompletedTask);
            await process.Start();
            member.Process = process;
        }
    }

    public async Task Crash(ulong id)
    {
        if (this[id].Process is { } process)
        {
            this[id].Process = null;
            await process.DisposeAsync();
        }
    }

    public void Isolate(ulong id)
    {
        foreach (var other in Members)
        {
            Network.Block(id, other.Id);
            Network.Block(other.Id, id);
        }
    }

    /// <summary>Proposes a unique entry at a process. Returns its index, or null if the process is not the leader or the outcome is unknown.</summary>
    public async Task<RaftIndex?> TryWrite(MemberProcess? process, CancellationToken cancellationToken = default)
    {
        if (process?.Term is not { } term || process.IsWitness)
        {
            return null;
        }

        var record = Interlocked.Increment(ref _proposals);
        var payload = EntryPayload.OfGroup(new RecordIndex(record), [], [0..0]);
        try
        {
            var index = await (IsPipelined && record % 16 != 0
                ? term.ProposePipelined([payload], cancellationToken)
                : term.Propose(payload, cancellationToken));
            Checker.Acknowledged(process.Id, index, new RaftEntry(term.Number, EntryKind.Data, payload));
            if (Publishes)
            {
                // The leader is sometimes slow to apply, so that its followers learn of the commit first.
                await Task.Delay(record % 8 == 0 ? 2 * Times.HeartbeatInterval : TimeSpan.Zero, cancellationToken);
                process.Publish(index, term.Number);
            }

            return index;
        }
        catch (Exception exception) when (exception is EtcdException or OperationCanceledException)
        {
            return null;
        }
    }

    /// <summary>Makes a linearizable read at a process. Returns false if the process cannot confirm that it is the leader.</summary>
    public async Task<bool> TryRead(MemberProcess? process, CancellationToken cancellationToken = default)
    {
        var (required, visible) = (Checker.LastAcknowledged, Checker.LastVisible);
        if (process?.Term is not { } term || process.IsWitness)
        {
            return false;
        }

        try
        {
            await term.ConfirmLeadership(cancellationToken);
            Checker.Read(process.Id, required, process.Log.CommitIndex);
            Checker.Read(process.Id, visible, process.Applied);
            return true;
        }
        catch (Exception exception) when (exception is EtcdException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>Writes at whichever member is the leader, until one write succeeds.</summary>
    public async Task<(MemberProcess Leader, RaftIndex Index)> Write()
    {
        (MemberProcess? leader, RaftIndex? index) = (null, null);
        await Until("a write succeeds", async () => (index = await TryWrite(leader = Leader)) is not null);
        return (leader!, index!.Value);
    }

    /// <summary>Writes, and waits until all running voters have applied the write.</summary>
    public async Task<MemberProcess> Converge()
    {
        var (leader, index) = await Write();
        await Until("all voters have applied the last write", () => Running.All(process => process.Applied >= index || Leader?.Log.Voters.Ids.Contains(process.Id) is false));
        return leader;
    }

    public Task Until(string condition, Func<bool> holds) => Until(condition, () => Task.FromResult(holds()));

    public async Task Until(string condition, Func<Task<bool>> holds)
    {
        try
        {
            await Eventually.Holds(condition, () => holds().WaitAsync(Generous), Generous, CancellationToken.None);
        }
        catch (TimeoutException)
        {
            Assert.Fail($"Timed out waiting until {condition}.\n{this}");
        }
    }

    public override string ToString() => string.Join('\n', Running.Select(static process =>
        $"member {process.Id}: term {process.Log.Term}{(process.Term is null ? "" : ", leader")}, base {process.Log.Base.Index}, applied {process.Applied}, " +
        $"commit {process.Log.CommitIndex}, last {process.Log.LastIndex}, voters [{process.Log.Voters}]").Concat(Checker.Violations));

    public async ValueTask DisposeAsync() => await Task.WhenAll(Members.Select(member => Crash(member.Id)));
}
