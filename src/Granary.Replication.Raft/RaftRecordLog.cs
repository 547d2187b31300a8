using System.Buffers;
using System.Diagnostics;
using Granary.Log;
using Granary.Mvcc.Errors;
using Granary.Replication.Raft.Cluster;
using Granary.Replication.Raft.Consensus;
using Granary.Replication.Raft.Log;
using Granary.Storage.Binary;

namespace Granary.Replication.Raft;

/// <summary>The log of one leader's term. A group of records becomes one Raft entry, or several if it is large.</summary>
/// <param name="term">The term.</param>
/// <param name="published">Receives the publications.</param>
/// <param name="witnesses">Their logs limit what may be appended.</param>
/// <param name="lastRecord">The last record of earlier terms.</param>
/// <param name="maxPayloadBytes">The size limit of an entry.</param>
/// <param name="termEnded">Canceled when appends must fail.</param>
internal sealed class RaftRecordLog(
    RaftTerm term, PublishedIndex published, WitnessLogs witnesses, RecordIndex lastRecord, int maxPayloadBytes,
    CancellationToken termEnded) : IRecordLog
{
    // An entry must reach the followers within the election timeout.
    private const int EntryBytes = 2 << 20;
    private const int MaxLengthBytes = 5;

    // The records of the next entry, and where each one is.
    private readonly ByteWriter _group = new();
    private readonly List<Range> _records = [];
    private int _recordStart;

    private readonly List<byte[]> _payloads = [];

    // The last entry and the size of each flush that is not published yet.
    private readonly Queue<(Task<RaftIndex> Last, long Bytes)> _unpublished = new();
    private RecordIndex _lastRecord = lastRecord;
    private bool _hasFlushed;
    private volatile bool _hasFailed;

    // What the witnesses have space for, less the records since the last flush; null if there are no such records.
    private long? _freeBytes;

    public int MaxRecordBytes => maxPayloadBytes - EntryPayload.GroupHeaderBytes - MaxLengthBytes;

    public CancellationToken TermEnded => termEnded;

    public bool IsLeading => term.HasQuorum;

    // The journal measures this member's own disk, in every role.
    public bool MeasuresFlushes => true;

    public TimeSpan? PipelineInterval => term.PipelineInterval;

    public ValueTask ConfirmLeadership(CancellationToken cancellationToken) => term.ConfirmLeadership(cancellationToken);

    // The commit log rejects writes while the disk is nearly full, which leaves space for the journal.
    public bool HasSpaceFor(int maxBytes) => witnesses.FreeBytes > 0;

    public IBufferWriter<byte> BeginRecord(int maxBytes)
    {
        // The record that starts the term is always accepted, because the leader serves no reads without it.
        var free = _freeBytes ?? witnesses.FreeBytes - _unpublished.Sum(static flush => flush.Bytes);
        if (free <= 0 && _hasFlushed)
        {
            throw new LogFullException("The log of a witness is full: start or remove the member that is down.") { IsOfOtherMember = true };
        }

        _freeBytes = free - maxBytes;
        if (_group.Written.Length + (_records.Count * MaxLengthBytes) + (long)maxBytes > EntryBytes)
        {
            Seal();
        }

        _recordStart = _group.Written.Length;
        return _group;
    }

    public long EndRecord()
    {
        _records.Add(_recordStart.._group.Written.Length);
        _lastRecord++;
        return _lastRecord.Value;
    }

    public void Flush() => BeginFlush().GetAwaiter().GetResult();

    public Task BeginFlush() => BeginCommit(span: null);

    public Task BeginTracedFlush(Activity commit) => BeginCommit(commit);

    public void MarkPublished() => published.Publish(_unpublished.Dequeue().Last.GetAwaiter().GetResult(), term.Number);

    public void Recycle(long throughIndex)
    {
        // The engine trims the log in every role.
    }

    public void Close()
    {
        // The journal outlives the term.
    }

    public void Dispose() => Close();

    private Task<RaftIndex> BeginCommit(Activity? span)
    {
        Seal();
        _freeBytes = null;
        _hasFlushed = true;
        var committed = Commit(PipelineInterval is not null, span);
        _unpublished.Enqueue((committed, _payloads.Sum(static payload => (long)payload.Length)));
        _payloads.Clear();
        return committed;
    }

    // It has appended all entries when it returns its task. Without the pipeline, it also blocks until they are committed.
    private async Task<RaftIndex> Commit(bool isPipelined, Activity? span)
    {
        try
        {
            // The records after a failed group must not reach the log without it.
            EtcdException.ThrowIf(_hasFailed ? EtcdError.LeaderChanged : null);
            return isPipelined ? await ProposePipelined(span).ConfigureAwait(false) : ProposeInTurn(span);
        }
        catch (Exception exception) when (exception is EtcdException or OperationCanceledException)
        {
            // A proposal may fail just before the term's token is canceled.
            _hasFailed = true;
            await Task.Delay(TimeSpan.FromSeconds(1), termEnded).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new LogFailedException("the Raft cluster", exception);
        }
    }

    private Task<RaftIndex> ProposePipelined(Activity? span)
    {
        var spans = ProposalSpans.Start(span);
        var committed = term.ProposePipelined(_payloads, termEnded);
        return spans?.EndWith(term.WhenFlushed(), committed) ?? committed;
    }

    private RaftIndex ProposeInTurn(Activity? span)
    {
        RaftIndex last = 0;
        foreach (var payload in _payloads)
        {
            var spans = ProposalSpans.Start(span);
            var committed = term.Propose(payload, termEnded);
            last = (spans?.EndWith(term.WhenFlushed(), committed) ?? committed).GetAwaiter().GetResult();
        }

        return last;
    }

    private void Seal()
    {
        if (_records.Count > 0)
        {
            _payloads.Add(EntryPayload.OfGroup(_lastRecord - _records.Count + 1, _group.Written, _records));
        }

        _records.Clear();
        _group.Clear();
    }
}
