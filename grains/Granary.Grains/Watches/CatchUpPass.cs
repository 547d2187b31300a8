using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.Watches;

/// <summary>
/// One bounded scan of history, shared by several lagging watchers. It runs concurrently with the hub, which afterwards delivers the events
/// that it has read.
/// </summary>
/// <param name="maxChanges">The number of changes after which the pass ends at the next revision boundary.</param>
internal sealed class CatchUpPass(int maxChanges)
{
    private const int MaxWatchers = 512;

    // A pass also ends after this many bytes of events, or this many revisions for one watcher.
    private const int MaxBytes = 1 << 20;
    private const int MaxRevisionsOfResponse = 1000;

    private readonly List<Part> _parts = [];

    // The same for all watchers of the pass. Copied, because the hub may drop the first watcher while the pass runs.
    private bool _pinsHistory;

    public IReadOnlyList<Part> Parts => _parts;

    public bool IsEmpty => _parts.Count == 0;

    public bool IsFull => _parts.Count == MaxWatchers;

    /// <summary>The compacted revision of the state that was read.</summary>
    public long CompactedRevision { get; private set; }

    private Watcher First => _parts[0].Watcher;

    /// <summary>Adds a watcher if this pass covers its position. Returns false otherwise.</summary>
    public bool TryAdd(Watcher watcher)
    {
        if (!IsEmpty
            && (watcher.Position.IsBefore(First.Position) || watcher.Next > First.Next + maxChanges || watcher.PinsHistory != _pinsHistory))
        {
            return false;
        }

        _pinsHistory = watcher.PinsHistory;
        _parts.Add(new Part(watcher));
        return true;
    }

    /// <summary>Scans history. It reads no mutable state of the hub.</summary>
    /// <param name="replica">The replica whose history is read.</param>
    public void Run(Replica replica)
    {
        using var view = replica.View();
        CompactedRevision = view.CompactedRevision;

        // Checked after opening the view: history that is still kept now is in the view.
        var next = _parts[0].Position.Revision;
        var isKept = _pinsHistory && replica.Pin.IsKept(next) && next > replica.Content.CompactedRevision;
        var readable = isKept ? Math.Min(next - 1, view.CompactedRevision) : view.CompactedRevision;
        var index = new KeyRangeIndex<List<Part>>();
        EventPosition? from = null;
        foreach (var part in _parts)
        {
            part.IsCompacted = part.Position.Revision < readable;
            if (!part.IsCompacted)
            {
                index.GetOrAdd(part.Watcher.Keys, static () => new List<Part>(1)).Add(part);
                from = from is { } first && !part.Position.IsBefore(first) ? first : part.Position;
            }
        }

        if (from is { } position)
        {
            Read(view, position, readable, index);
        }
    }

    private void Read(ReplicaView view, EventPosition position, long readable, KeyRangeIndex<List<Part>> index)
    {
        var matches = new List<List<Part>>();
        var (scanned, bytes) = (0, 0);

        // The counters at the start of the current revision, and whether the pass was cut within it.
        var (scannedBefore, bytesBefore, isCut) = (0, 0, false);
        var isFull = false;
        foreach (var change in readable < view.CompactedRevision
            ? view.Events(position, view.Revision)
            : view.WatchedEvents(position, view.Revision))
        {
            if (change.Revision != position.Revision)
            {
                position = new EventPosition(change.Revision);
                if (scanned >= maxChanges || bytes >= MaxBytes || isFull)
                {
                    Complete(position);
                    return;
                }

                (scannedBefore, bytesBefore, isCut) = (scanned, bytes, false);
            }
            else if (!isCut && (scanned - scannedBefore >= maxChanges || bytes - bytesBefore >= MaxBytes))
            {
                isCut = true;
                if (Cut(position))
                {
                    return;
                }
            }

            scanned++;
            var here = new EventPosition(change.Revision, change.Sub);
            index.FindContaining(change.ChangedKey, matches);
            Event? full = null;
            Event? bare = null;
            var type = change.IsDelete ? Event.Types.EventType.Delete : Event.Types.EventType.Put;
            foreach (var group in matches)
            {
                foreach (var part in group)
                {
                    if (part.IsComplete || here.IsBefore(part.Position) || !part.Watcher.Wants(type))
                    {
                        continue;
                    }

                    Event @event;
                    if (part.Watcher.PrevKv)
                    {
                        @event = full ??= view.ReadEvent(change, withPrevious: true, readable);
                    }
                    else
                    {
                        @event = bare ??= full is null ? view.ReadEvent(change, withPrevious: false, readable) : BareEvent.Of(full);
                    }

                    isFull |= part.Add(@event, change.Revision) == MaxRevisionsOfResponse;
                }
            }

            // The watchers share the event, so it counts once, whether one of them wants it or all.
            bytes += (full ?? bare) is { } read ? EventSize.OfReply + EventSize.Of(read) : 0;
            matches.Clear();
            position = EventPosition.Behind(change);
        }

        Complete(new EventPosition(view.Revision + 1), view.Revision);
    }

    /// <summary>Completes all parts at a position. A client that resumes from a response's header must not skip unsent events.</summary>
    private void Complete(EventPosition position, long? revision = null)
    {
        foreach (var part in _parts)
        {
            part.Complete(position, revision);
        }
    }

    /// <summary>Ends the pass within a large revision for the watchers that can resume there. Returns true if all of them can.</summary>
    private bool Cut(EventPosition position)
    {
        var all = true;
        foreach (var part in _parts)
        {
            if (part.CanEndAt(position))
            {
                part.Complete(position, null);
            }

            all &= part.IsComplete;
        }

        return all;
    }

    /// <summary>One watcher's part in a pass.</summary>
    internal sealed class Part(Watcher watcher)
    {
        private int _revisions;

        public Watcher Watcher => watcher;

        /// <summary>
        /// The first event not yet delivered to the watcher. Once the part is complete, its response counts as delivered.
        /// </summary>
        public EventPosition Position { get; private set; } = watcher.Position;

        public bool IsCompacted { get; set; }

        /// <summary>Whether the part accepts no more events.</summary>
        public bool IsComplete { get; private set; }

        public WatchResponse? Response { get; private set; }

        public int SizeBytes { get; private set; } = EventSize.OfReply;

        private long LastRevision { get; set; }

        /// <summary>Adds an event; returns how many revisions the response holds by now.</summary>
        public int Add(Event @event, long revision)
        {
            Response ??= new WatchResponse { WatchId = watcher.Id };
            Response.Events.Add(@event);
            SizeBytes += EventSize.Of(@event);
            if (LastRevision != revision)
            {
                LastRevision = revision;
                _revisions++;
            }

            return _revisions;
        }

        /// <summary>
        /// Whether the part can end within a revision. A watcher that does not accept fragments gets each revision in one response.
        /// </summary>
        public bool CanEndAt(EventPosition position) => watcher.MayFragment || LastRevision != position.Revision;

        /// <param name="position">The position up to which history was read.</param>
        /// <param name="revision">The store's revision, if the pass reached it.</param>
        public void Complete(EventPosition position, long? revision)
        {
            if (IsCompacted || IsComplete)
            {
                return;
            }

            IsComplete = true;
            if (watcher.IsInFragments && position.Revision > watcher.Next)
            {
                // The last fragment must be sent even if it is empty.
                Response ??= new WatchResponse { WatchId = watcher.Id };
                LastRevision = Math.Max(LastRevision, watcher.Next);
            }

            Position = Position.IsBefore(position) ? position : Position;
            if (Response is not null)
            {
                Response.Header = new ResponseHeader { Revision = revision ?? LastRevision };
                Response.Fragment = LastRevision == position.Revision;
            }
        }
    }
}
