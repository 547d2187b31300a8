using System.Runtime.CompilerServices;
using DotNext.IO.Log;
using DotNext.Net.Cluster;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;
using Granary.Replication.Raft.Log;

namespace Granary.Replication.Raft.Consensus.DotNext;

/// <summary>The <see cref="RaftLog"/> as the library's persistent state.</summary>
/// <remarks>
/// <see cref="IPersistentState"/> has an internal member, so it can be implemented only by deriving from the library's own log and implementing the interface
/// again. That base class is never constructed: it would create files and start background work. A member that is missing here therefore throws, instead of
/// silently using the base class's empty log.
/// </remarks>
internal sealed class LibraryState : WriteAheadLog, IPersistentState
{
    private RaftLog _log = null!;
    private RaftOptions _options = null!;
    private long _campaignTerm;

    private LibraryState()
        : base(null!, null!)
    {
    }

    /// <summary>The candidate whose vote request the library is handling. The library's own ID for the sender may stand for another member.</summary>
    public ulong Candidate { get; set; }

    /// <summary>The last term in which this member was a candidate.</summary>
    public TermNumber CampaignTerm => new(Interlocked.Read(ref _campaignTerm));

    long IPersistentState.Term => _log.Term.Value;

    int IPersistentState.Version => 0;

    bool IAuditTrail.IsLogEntryLengthAlwaysPresented => true;

    long IAuditTrail.LastEntryIndex => _log.LastIndex.Value;

    long IAuditTrail.LastCommittedEntryIndex => _log.CommitIndex.Value;

    [System.Diagnostics.CodeAnalysis.SuppressMessage("Usage", "CA1816", Justification = "The base class's finalizer must not run on an object that it has not initialized.")]
    public static LibraryState Create(RaftLog log, RaftOptions options)
    {
        var state = (LibraryState)RuntimeHelpers.GetUninitializedObject(typeof(LibraryState));
        GC.SuppressFinalize(state);
        state._log = log;
        state._options = options;
        return state;
    }

    /// <summary>Starts the next term with a vote for this member, and returns the term.</summary>
    public async ValueTask<TermNumber> StartCampaign()
    {
        var term = _log.Term + 1;
        Interlocked.Exchange(ref _campaignTerm, term.Value);
        await _log.SaveVote(term, _options.MemberId);
        return term;
    }

    bool IPersistentState.IsVotedFor(in ClusterMemberId id) => _log.VotedFor is var votedFor && (votedFor == 0 || votedFor == Candidate);

    ValueTask IPersistentState.UpdateVotedForAsync(ClusterMemberId member, CancellationToken token) => new(_log.SaveVote(_log.Term, Candidate));

    async ValueTask<long> IPersistentState.IncrementTermAsync(ClusterMemberId member, CancellationToken token) =>
        (await StartCampaign()).Value;

    ValueTask IPersistentState.UpdateTermAsync(long term, bool resetLastVote, CancellationToken token) =>
        new(_log.SaveVote(new TermNumber(term), resetLastVote ? 0 : _log.VotedFor));

    Task IAuditTrail.InitializeAsync(CancellationToken token) => Task.CompletedTask;

    // To the library, an entry is applied when it is committed. The state machine applies it later.
    ValueTask IAuditTrail.WaitForApplyAsync(long index, CancellationToken token) => new(_log.WaitForCommit(new RaftIndex(index), token));

    ValueTask IAuditTrail.WaitForApplyAsync(CancellationToken token) => new(_log.NextCommit.WaitAsync(token));

    ValueTask<long> IAuditTrail.CommitAsync(long endIndex, CancellationToken token) => _log.Commit(new RaftIndex(endIndex), token);

    async ValueTask<long> IAuditTrail<IRaftLogEntry>.AppendAsync<T>(T entry, CancellationToken token)
    {
        var index = _log.TryPropose(await LibraryEntry.Convert(entry, token)) ?? throw new NotLeaderException();
        (entry as LibraryEntry)?.Index = index;
        return index.Value;
    }

    ValueTask IAuditTrail<IRaftLogEntry>.AppendAsync<T>(T entry, long startIndex, CancellationToken token) =>
        new(_log.Install((entry as LibraryEntry)?.Snapshot ?? throw new NotSupportedException("Only a snapshot can be appended at a given index.")));

    async ValueTask IAuditTrail<IRaftLogEntry>.AppendAsync<T>(ILogEntryProducer<T> entries, long startIndex, bool skipCommitted, CancellationToken token)
    {
        var accepted = new List<RaftEntry>();
        while (await entries.MoveNextAsync())
        {
            accepted.Add(await LibraryEntry.Convert(entries.Current, token));
        }

        await _log.Accept(new RaftIndex(startIndex), accepted).WaitAsync(token);
    }

    ValueTask<TResult> IAuditTrail.ReadAsync<TResult>(ILogEntryConsumer<ILogEntry, TResult> reader, long startIndex, long endIndex, CancellationToken token) =>
        ((IAuditTrail<IRaftLogEntry>)this).ReadAsync((ILogEntryConsumer<IRaftLogEntry, TResult>)reader, startIndex, endIndex, token);

    ValueTask<TResult> IAuditTrail<IRaftLogEntry>.ReadAsync<TResult>(ILogEntryConsumer<IRaftLogEntry, TResult> reader, long startIndex, long endIndex, CancellationToken token)
    {
        var slice = _log.Read(new RaftIndex(startIndex), new RaftIndex(endIndex), _options.MaxBatchBytes);
        if (startIndex == endIndex && slice is { Snapshot: null, Entries: [] })
        {
            // The library reads the last entry's term without a lock, and stops for good if a cut has removed that entry meanwhile. Term 0 wins no vote.
            slice = new LogSlice(null, [new RaftEntry(0, EntryKind.Data, default)]);
        }

        var isPartial = startIndex + slice.Entries.Count <= endIndex;
        var batch = new LibraryBatch(slice, isPartial) { RequestedEnd = new RaftIndex(endIndex) };
        return reader.ReadAsync<LibraryEntry, LibraryBatch>(batch, slice.Snapshot?.Index.Value, token);
    }
}
