using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Feed;

namespace Granary.Streams.Reading;

/// <summary>The cursors that have caught up, indexed by key range. The fan-out's lock guards it.</summary>
internal sealed class LiveGroup
{
    // Bounds the lookups for one commit on the thread that applies the log.
    private const int MaxChangesToCheck = 128;

    private readonly KeyRangeIndex<Entry> _index = new();
    private readonly List<Entry> _found = [];
    private readonly List<Entry> _touched = [];

    public void Join(Cursor cursor)
    {
        var cursors = CursorsOf(cursor.Keys);
        cursor.Slot = cursors.Count;
        cursors.Add(cursor);
    }

    public void Leave(Cursor cursor)
    {
        var cursors = CursorsOf(cursor.Keys);
        var last = cursors[^1];
        cursors[cursor.Slot] = last;
        last.Slot = cursor.Slot;
        cursors.RemoveAt(cursors.Count - 1);
        if (cursors.Count == 0)
        {
            _index.Remove(cursor.Keys);
        }
    }

    /// <summary>Returns false if a commit has certainly changed no key of any cursor.</summary>
    public bool MayMatch(AppliedCommit commit)
    {
        if (!commit.HasEvents || commit.Effects.Count > MaxChangesToCheck)
        {
            return true;
        }

        for (var sub = 0; sub < commit.Effects.Count; sub++)
        {
            if (_index.Contains(commit.Effects[sub].KeyValue.Key))
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>Groups a commit's events by the key ranges that contain them.</summary>
    public MatchedCommit[] Match(Commit commit)
    {
        for (var sub = 0; sub < commit.Events.Count; sub++)
        {
            var change = commit.Events[sub];
            _index.FindContaining(change.Kv.Key, _found);
            foreach (var entry in _found)
            {
                if (entry.Match is null)
                {
                    entry.Match = new MatchedCommit(commit, entry.Cursors);
                    _touched.Add(entry);
                }

                entry.Match.Events.Add(change);
            }

            _found.Clear();
        }

        var matches = new MatchedCommit[_touched.Count];
        for (var i = 0; i < matches.Length; i++)
        {
            matches[i] = _touched[i].Match!;
            _touched[i].Match = null;
        }

        _touched.Clear();
        return matches;
    }

    /// <summary>Returns the cursors whose keys overlap any of the ranges.</summary>
    public List<Cursor> Overlapping(IReadOnlyList<KeyRange> ranges)
    {
        HashSet<Entry> entries = [];
        foreach (var keys in ranges)
        {
            if (keys.IsSingleKey)
            {
                _index.FindContaining(keys.Start, _found);
            }
            else
            {
                _index.FindOverlapping(keys, _found);
            }

            entries.UnionWith(_found);
            _found.Clear();
        }

        return [.. entries.SelectMany(static entry => entry.Cursors)];
    }

    private List<Cursor> CursorsOf(KeyRange keys) => _index.GetOrAdd(keys, static () => new Entry()).Cursors;

    private sealed class Entry
    {
        public List<Cursor> Cursors { get; } = new(1);

        /// <summary>The range's events, while a commit is being matched.</summary>
        public MatchedCommit? Match { get; set; }
    }
}
