using Granary.Mvcc;
using Granary.Mvcc.Auth;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Replicas.Views;

namespace Granary.Storage.Replicas.Outcomes;

/// <summary>The writes that this member has sent to a leader and not yet responded to. It finds them in the applied records.</summary>
/// <remarks>
/// <para>After a leader change, the log decides what became of a write:</para>
/// <list type="number">
/// <item>A write is appended only in the term of its origin, and its record names that origin if the write changed anything.</item>
/// <item>No record of a term follows one of a later term. A write that is missing when a later term is visible is never applied.</item>
/// <item>The response to an applied write is rebuilt from history, so the write holds a view from before any later compaction.</item>
/// <item>A snapshot hides the records that it replaces. The outcome of the writes that are missing at that moment stays unknown.</item>
/// </list>
/// </remarks>
public sealed class WritesInFlight(Func<ReplicaView> view)
{
    private readonly ulong _process = RandomId.New();
    private readonly Lock _gate = new();
    private readonly Dictionary<long, Entry> _writes = [];
    private long _sequence;

    /// <summary>Registers a write for the leader of a term. The caller must pass the result to <see cref="End"/>.</summary>
    public WriteOrigin Begin(long term)
    {
        lock (_gate)
        {
            _writes.Add(++_sequence, new Entry());
            return new WriteOrigin(_process, _sequence, term);
        }
    }

    /// <param name="origin">Null for a write that was not registered.</param>
    public void End(WriteOrigin? origin)
    {
        if (origin is null)
        {
            return;
        }

        Entry? write;
        lock (_gate)
        {
            _writes.Remove(origin.Sequence, out write);
        }

        write?.View?.Dispose();
    }

    /// <summary>Returns what the published records say about a write.</summary>
    /// <param name="applied">Set if the write was applied. Its view is valid until <see cref="End"/>.</param>
    public WriteOutcome OutcomeOf(WriteOrigin origin, out AppliedWrite applied)
    {
        applied = default;
        lock (_gate)
        {
            var write = _writes[origin.Sequence];
            using var now = view();
            var isMissing = write.Index == 0;
            if (isMissing && write.IsHidden)
            {
                return WriteOutcome.Unknown;
            }

            if (isMissing)
            {
                return now.State.Term > origin.Term ? WriteOutcome.Dropped : WriteOutcome.Pending;
            }

            if (now.State.AppliedIndex < write.Index)
            {
                return WriteOutcome.Pending;
            }

            write.View ??= view();
            applied = new AppliedWrite(write.Index, write.Revision, write.View);
            return WriteOutcome.Applied;
        }
    }

    /// <summary>Notes the origins of a record, before it is published.</summary>
    /// <param name="revision">The revision before the record.</param>
    internal void RecordOrigins(IReadOnlyList<LoggedOrigin> origins, long index, long revision)
    {
        lock (_gate)
        {
            for (var i = 0; i < origins.Count; i++)
            {
                if (origins[i].Process == _process && _writes.TryGetValue(origins[i].Sequence, out var write))
                {
                    write.Index = index;
                    write.Revision = revision + origins[i].Commits;
                }
            }
        }
    }

    /// <summary>Whether an applied write would lose its history to a compaction.</summary>
    internal bool NeedsHistory()
    {
        lock (_gate)
        {
            return _writes.Values.Any(static write => write is { Index: > 0, View: null });
        }
    }

    /// <summary>Gives each applied write a view. All applied records must have been published.</summary>
    /// <param name="skipsRecords">Whether a snapshot is about to replace the next records.</param>
    internal void PinHistory(bool skipsRecords)
    {
        lock (_gate)
        {
            foreach (var write in _writes.Values)
            {
                write.View ??= write.Index > 0 ? view() : null;
                write.IsHidden |= skipsRecords;
            }
        }
    }

    private sealed class Entry
    {
        public long Index { get; set; }

        public long Revision { get; set; }

        public ReplicaView? View { get; set; }

        public bool IsHidden { get; set; }
    }
}
