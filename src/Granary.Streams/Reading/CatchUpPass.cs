using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Versions;

namespace Granary.Streams.Reading;

/// <summary>One bounded scan of history, shared by the lagging cursors at or shortly after the position of its first one.</summary>
/// <remarks>
/// A pass ends at the first revision boundary after a limit. If one revision exceeds a limit by itself, the pass ends within it for the
/// cursors that accept that, and reads the rest of the revision for the others. Beyond <see cref="PassLimits.RevisionBytes"/>, it continues
/// only for those that select little of it.
/// </remarks>
internal sealed class CatchUpPass(PassLimits limits) : IDisposable
{
    private readonly List<(Cursor Cursor, PassPart Part)> _members = [];
    private readonly Dictionary<(KeyRange, EventSelection, long, int), PassPart> _parts = [];
    private readonly KeyRangeIndex<List<PassPart>> _index = new();
    private readonly List<List<PassPart>> _found = [];

    // Those of the first cursor. They are copied, because that cursor may be closed while the pass runs.
    private EventPosition _start;
    private bool _pinsHistory;

    private PassHistory? _history;
    private bool _hasFullPart;

    /// <summary>The cursors in the order in which they were added, each with what was read for it.</summary>
    public IReadOnlyList<(Cursor Cursor, PassPart Part)> Members => _members;

    public bool IsEmpty => _members.Count == 0;

    public bool IsFull => _members.Count == limits.Cursors;

    /// <summary>The compacted revision of the state that was read.</summary>
    public long CompactedRevision { get; private set; }

    /// <summary>Adds a cursor if the pass may reach its position. The first cursor is always added.</summary>
    public bool TryAdd(Cursor cursor)
    {
        var from = cursor.Position;
        if (IsEmpty)
        {
            _start = from;
            _pinsHistory = cursor.PinsHistory;
        }

        var isInReach = !from.IsBefore(_start) && from.Revision - _start.Revision <= limits.Changes;
        if (!isInReach || cursor.PinsHistory != _pinsHistory)
        {
            return false;
        }

        var key = (cursor.Keys, cursor.Selection, from.Revision, from.Sub);
        if (!_parts.TryGetValue(key, out var part))
        {
            part = new PassPart(cursor.Keys, cursor.Selection, from);
            _parts.Add(key, part);
        }

        _members.Add((cursor, part));
        return true;
    }

    /// <summary>Scans history. It touches no cursor, so it needs no lock.</summary>
    public void Run(Replica replica)
    {
        using var view = replica.View();
        CompactedRevision = view.CompactedRevision;
        PassPart? earliest = null;
        var earliestReadable = 0L;
        foreach (var part in _parts.Values)
        {
            var readable = ReadableFor(part.From.Revision, replica);
            if (part.From.Revision < readable)
            {
                part.IsCompacted = true;
                part.Complete(new EventPosition(CompactedRevision));
                continue;
            }

            _index.GetOrAdd(part.Keys, static () => new List<PassPart>(1)).Add(part);
            if (earliest is null || part.From.IsBefore(earliest.From))
            {
                earliest = part;
                earliestReadable = readable;
            }
        }

        if (earliest is not null)
        {
            _history = new PassHistory(view.Share(), earliestReadable);
            _members.ForEach(member => member.Part.History = _history);
            Scan(_history, earliest.From);
        }
    }

    /// <summary>Releases the view that the pass has read.</summary>
    public void Dispose() => Interlocked.Exchange(ref _history, null)?.View.Dispose();

    // Called after the view was opened: history that is still kept now is in the view.
    private long ReadableFor(long next, Replica replica)
    {
        var isKept = _pinsHistory && replica.Pin.IsKept(next) && next > replica.Content.CompactedRevision;
        return isKept ? Math.Min(next - 1, CompactedRevision) : CompactedRevision;
    }

    private void Scan(PassHistory history, EventPosition position)
    {
        Work ofPass = default;
        Work ofRevision = default;
        var isSplit = false;
        foreach (var change in history.Changes(position))
        {
            if (change.Revision != position.Revision)
            {
                if (ofPass.Reaches(limits.Changes, limits.BytesOfAll) || _hasFullPart)
                {
                    CompleteAll(new EventPosition(change.Revision));
                    return;
                }

                ofRevision = default;
            }
            else if (!isSplit && ofRevision.Reaches(limits.Changes, limits.Bytes))
            {
                isSplit = true;
                if (CompleteWithinRevision(position))
                {
                    return;
                }
            }

            var bytes = AddToParts(history, change);
            ofPass = ofPass.WithChange(bytes);
            ofRevision = ofRevision.WithChange(bytes);
            position = EventPosition.After(change);
            if (isSplit && bytes > 0 && ofRevision.Bytes > limits.RevisionBytes && TruncateLargeParts())
            {
                return;
            }
        }

        CompleteAll(new EventPosition(history.View.Revision + 1), history.View.Revision);
    }

    /// <summary>Adds a change to the parts that need it, and returns the bytes that were read. They count once for all parts.</summary>
    private int AddToParts(PassHistory history, in StoredEvent change)
    {
        Event? full = null;
        Event? withoutPrevKv = null;
        _index.FindContaining(change.ChangedKey, _found);
        foreach (var parts in _found)
        {
            foreach (var part in parts)
            {
                if (!part.Needs(change))
                {
                    continue;
                }

                if (part.Selection.HasPrevKv)
                {
                    full ??= history.Read(change, withPrevious: true);
                    part.Add(full);
                }
                else
                {
                    withoutPrevKv ??= EventWithoutPrevKv.Of(full ?? history.Read(change, withPrevious: false));
                    part.Add(withoutPrevKv);
                }

                _hasFullPart |= part.Revisions == limits.Revisions || part.SizeBytes >= limits.Bytes;
            }
        }

        _found.Clear();
        var read = full ?? withoutPrevKv;
        return read is null ? 0 : EventSize.WithEnvelope(read);
    }

    private void CompleteAll(EventPosition position, long? storeRevision = null)
    {
        foreach (var part in _parts.Values)
        {
            part.Complete(position, storeRevision);
        }
    }

    /// <summary>Completes the parts that can end within a revision. Returns true if no part is left.</summary>
    private bool CompleteWithinRevision(EventPosition position)
    {
        var areAllComplete = true;
        foreach (var part in _parts.Values)
        {
            if (part.CanEndWithin(position.Revision))
            {
                part.Complete(position);
            }

            areAllComplete &= part.IsComplete;
        }

        return areAllComplete;
    }

    // Returns true if no part is left. The small parts stay, because each of their cursors would otherwise scan the revision itself.
    private bool TruncateLargeParts()
    {
        foreach (var part in _parts.Values.Where(part => !part.IsComplete && part.SizeBytes > limits.RevisionBytes / limits.Cursors))
        {
            part.Truncate();
        }

        return _parts.Values.All(static part => part.IsComplete);
    }

    private readonly record struct Work(int Changes, long Bytes)
    {
        public Work WithChange(int bytes) => new(Changes + 1, Bytes + bytes);

        public bool Reaches(int changes, int bytes) => Changes >= changes || Bytes >= bytes;
    }
}
