using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Streams.SiloStream;

namespace Granary.Streams.Reading;

/// <summary>One bounded scan of the stored events, shared by the lagging cursors at or shortly after its start.</summary>
internal sealed class HistoryPass(EventPosition start)
{
    /// <summary>A pass ends at the first revision boundary after either limit, or within a revision that exceeds one by itself.</summary>
    public const int MaxBytes = 1 << 20;

    private const int MaxChanges = 4096;

    private readonly Dictionary<(KeyRange, long, int), Group> _groups = [];

    // The groups that have events in the revision that is being scanned.
    private readonly List<Group> _touched = [];

    // Null until the pass has succeeded.
    private EventPosition? _end;

    public IEnumerable<CursorBuffer> Cursors => _groups.Values.SelectMany(static group => group.Cursors);

    /// <summary>Adds a cursor if the pass may reach its position.</summary>
    public bool TryAdd(CursorBuffer cursor)
    {
        var from = cursor.Scanned;
        if (from.IsBefore(start) || from.Revision > start.Revision + MaxChanges)
        {
            return false;
        }

        var key = (cursor.Keys, from.Revision, from.Sub);
        if (!_groups.TryGetValue(key, out var group))
        {
            _groups[key] = group = new Group(cursor.Keys, from);
        }

        group.Cursors.Add(cursor);
        return true;
    }

    /// <summary>Scans history. It touches no cursor, so it needs no lock.</summary>
    public void Run(Replica replica)
    {
        using var view = replica.View();
        if (start.Revision >= view.CompactedRevision)
        {
            _end = Scan(view, replica.Feed);
            return;
        }

        foreach (var group in _groups.Values)
        {
            group.Items.Add(new StreamItem(group.From.Revision, new ItemPosition(view.CompactedRevision), Commit: null));
        }

        _end = new EventPosition(view.CompactedRevision);
    }

    /// <summary>Adds the items to the cursors that the pass has reached. After a failed scan, it changes nothing.</summary>
    public void Complete()
    {
        foreach (var group in _groups.Values)
        {
            if (_end is { } end && group.From.IsBefore(end))
            {
                group.Cursors.ForEach(cursor => cursor.AddPass(group.Items, end));
            }
        }
    }

    private EventPosition Scan(ReplicaView view, CommitFeed feed)
    {
        var index = new KeyRangeIndex<List<Group>>();
        foreach (var group in _groups.Values)
        {
            index.GetOrAdd(group.Keys, static () => []).Add(group);
        }

        List<List<Group>> matches = [];
        var position = start;
        var (changes, bytes, changesOfRevision, bytesOfRevision) = (0, 0, 0, 0);
        foreach (var change in view.WatchedEvents(start, view.Revision))
        {
            if (change.Revision != position.Revision)
            {
                EndItems(position.Revision, feed);
                (changes, bytes) = (changes + changesOfRevision, bytes + bytesOfRevision);
                (changesOfRevision, bytesOfRevision) = (0, 0);
                if (changes >= MaxChanges || bytes >= MaxBytes)
                {
                    return new EventPosition(change.Revision);
                }
            }
            else if (changesOfRevision >= MaxChanges || bytesOfRevision >= MaxBytes)
            {
                EndItems(position.Revision, feed);
                return position;
            }

            position = EventPosition.Behind(change);
            changesOfRevision++;
            index.FindContaining(change.ChangedKey, matches);
            bytesOfRevision += matches.Count > 0 ? AddEvent(view, change, matches) : 0;
            matches.Clear();
        }

        EndItems(position.Revision, feed);
        return new EventPosition(view.Revision + 1);
    }

    /// <summary>Adds a change to the groups that need it, and returns the bytes that were read for it.</summary>
    private int AddEvent(ReplicaView view, StoredEvent change, List<List<Group>> matches)
    {
        Event? read = null;
        foreach (var group in matches.SelectMany(static groups => groups))
        {
            if (new EventPosition(change.Revision, change.Sub).IsBefore(group.From) || ReservedKeys.IsHidden(change.ChangedKey, group.Keys))
            {
                continue;
            }

            if (group.Events.Count == 0)
            {
                _touched.Add(group);
            }

            group.Events.Add(read ??= view.ReadEvent(change, withPrevious: true));
        }

        return read is null ? 0 : StreamItem.SizeOf(read);
    }

    private void EndItems(long revision, CommitFeed feed)
    {
        // The trace context is not stored, so only a commit that is still in the feed has one.
        var trace = _touched.Count > 0 && feed.Read(revision, 1) is [var commit] ? CommitReader.TraceParent(commit.Span) : null;
        foreach (var group in _touched)
        {
            group.Items.Add(StreamItem.Of(revision, group.Events, trace));
            group.Events.Clear();
        }

        _touched.Clear();
    }

    /// <summary>The cursors that have the same keys and the same position.</summary>
    private sealed class Group(KeyRange keys, EventPosition from)
    {
        public KeyRange Keys => keys;

        public EventPosition From => from;

        public List<CursorBuffer> Cursors { get; } = [];

        public List<Event> Events { get; } = [];

        public List<StreamItem> Items { get; } = [];
    }
}
