using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;
using Granary.Streams.SiloStream;

namespace Granary.Streams.Reading;

/// <summary>The cursors that have caught up, indexed by key range. The fan-out's lock guards it.</summary>
internal sealed class LiveCursors
{
    private readonly KeyRangeIndex<Group> _index = new();
    private readonly List<Group> _matches = [];
    private readonly List<Group> _touched = [];

    public void Add(CursorBuffer cursor) => GroupOf(cursor.Keys).Cursors.Add(cursor);

    public void Remove(CursorBuffer cursor)
    {
        var cursors = GroupOf(cursor.Keys).Cursors;
        cursors.Remove(cursor);
        if (cursors.Count == 0)
        {
            _index.Remove(cursor.Keys);
        }
    }

    public List<CursorBuffer> All()
    {
        List<Group> groups = [];
        _index.FindOverlapping(KeyRange.All, groups);
        return [.. groups.SelectMany(static group => group.Cursors)];
    }

    /// <summary>Returns the cursors whose keys a commit may have changed.</summary>
    public List<CursorBuffer> AffectedBy(AppliedCommit commit)
    {
        HashSet<Group> groups = [];
        foreach (var effect in commit.Effects)
        {
            if (effect.Bulk is { } deletion)
            {
                _index.FindOverlapping(deletion.Within, _matches);
            }
            else
            {
                _index.FindContaining(effect.Pair.Key, _matches);
            }

            groups.UnionWith(_matches);
            _matches.Clear();
        }

        return [.. groups.SelectMany(static group => group.Cursors)];
    }

    /// <summary>Adds a listed commit's events to their cursors. Returns the cursors that were too full for them, or null.</summary>
    public List<CursorBuffer>? Dispatch(AppliedCommit commit)
    {
        for (var sub = 0; sub < commit.Effects.Count; sub++)
        {
            Match(commit, sub);
        }

        List<CursorBuffer>? full = null;
        foreach (var group in _touched)
        {
            var item = StreamItem.Of(commit.Revision, group.Events, CommitReader.TraceParent(commit.Span));
            group.Events.Clear();
            foreach (var cursor in group.Cursors)
            {
                if (cursor.IsFull)
                {
                    (full ??= []).Add(cursor);
                }
                else if (cursor.Scanned.Revision <= commit.Revision)
                {
                    cursor.Add(item);
                }
            }
        }

        _touched.Clear();
        return full;
    }

    private void Match(AppliedCommit commit, int sub)
    {
        var key = commit.Effects[sub].Pair.Key;
        _index.FindContaining(key, _matches);
        Event? change = null;
        foreach (var group in _matches)
        {
            if (ReservedKeys.IsHidden(key, group.Keys))
            {
                continue;
            }

            if (group.Events.Count == 0)
            {
                _touched.Add(group);
            }

            group.Events.Add(change ??= commit.EventAt(sub));
        }

        _matches.Clear();
    }

    private Group GroupOf(KeyRange keys) => _index.GetOrAdd(keys, () => new Group(keys));

    private sealed class Group(KeyRange keys)
    {
        public KeyRange Keys => keys;

        public HashSet<CursorBuffer> Cursors { get; } = [];

        /// <summary>The matching events of the commit that is being dispatched.</summary>
        public List<Event> Events { get; } = [];
    }
}
