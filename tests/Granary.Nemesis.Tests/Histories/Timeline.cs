namespace Granary.Nemesis.Tests.Histories;

/// <summary>The states that a log's events produce, by revision.</summary>
internal sealed class Timeline
{
    private readonly IReadOnlyList<Change> _log;
    private readonly Dictionary<string, List<Change>> _byKey = [];
    private readonly Dictionary<string, List<Change>> _byValue = [];
    private readonly Dictionary<long, List<Change>> _byRevision = [];

    // The key-values after the events replayed so far.
    private readonly SortedDictionary<string, Pair> _pairs = new(StringComparer.Ordinal);
    private int _passed;

    public Timeline(IReadOnlyList<Change> log)
    {
        _log = log;
        foreach (var change in log)
        {
            Add(_byKey, change.Key, change);
            Add(_byRevision, change.Revision, change);
            if (change.Value is { } value)
            {
                Add(_byValue, value, change);
            }

            Last = change.Revision;
        }
    }

    /// <summary>The last revision; 1 if nothing was written.</summary>
    public long Last { get; } = 1;

    /// <summary>The events of a revision.</summary>
    public IReadOnlyList<Change> At(long revision) => _byRevision.GetValueOrDefault(revision) ?? [];

    /// <summary>The events that wrote a value.</summary>
    public IReadOnlyList<Change> WritesOf(string value) => _byValue.GetValueOrDefault(value) ?? [];

    /// <summary>The mod revision of a key; 0 if the key does not exist.</summary>
    public long ModRevision(string key, long revision) =>
        _byKey.TryGetValue(key, out var changes) && Newest(changes, revision) is { Value: not null } change ? change.Revision : 0;

    /// <summary>The revision at which a value was written; null if it was not.</summary>
    public long? RevisionOf(string value) => _byValue.TryGetValue(value, out var changes) ? changes[0].Revision : null;

    /// <summary>
    /// All key-values in key order, valid until the next call. Query revisions in ascending order: going back replays the log from the
    /// start.
    /// </summary>
    public IReadOnlyCollection<Pair> Pairs(long revision)
    {
        if (_passed > 0 && _log[_passed - 1].Revision > revision)
        {
            _pairs.Clear();
            _passed = 0;
        }

        for (; _passed < _log.Count && _log[_passed].Revision <= revision; _passed++)
        {
            var change = _log[_passed];
            if (change.Value is null)
            {
                _pairs.Remove(change.Key);
            }
            else
            {
                _pairs[change.Key] = new Pair(change.Key, change.Value, change.Revision);
            }
        }

        return _pairs.Values;
    }

    /// <summary>The key's key-value, if it exists.</summary>
    public IReadOnlyCollection<Pair> Pairs(long revision, string key) =>
        _byKey.TryGetValue(key, out var changes) && Newest(changes, revision) is { Value: { } value } change ? [new Pair(key, value, change.Revision)] : [];

    private static void Add<TKey>(IDictionary<TKey, List<Change>> index, TKey key, Change change)
    {
        if (!index.TryGetValue(key, out var changes))
        {
            index.Add(key, changes = []);
        }

        changes.Add(change);
    }

    private static Change? Newest(List<Change> changes, long revision)
    {
        var (low, high) = (0, changes.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = changes[middle].Revision <= revision ? (middle + 1, high) : (low, middle);
        }

        return low == 0 ? null : changes[low - 1];
    }
}
