namespace Granary.Nemesis.Tests.Histories;

/// <summary>The states that a log's events produce, by revision.</summary>
internal sealed class Timeline
{
    private readonly Dictionary<string, List<Change>> _byKey = [];
    private readonly Dictionary<string, List<Change>> _byValue = [];
    private readonly Dictionary<long, List<Change>> _byRevision = [];
    private readonly string[] _keys;

    public Timeline(IReadOnlyList<Change> log)
    {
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

        _keys = [.. _byKey.Keys.Order(StringComparer.Ordinal)];
    }

    /// <summary>The last revision; 1 if nothing was written.</summary>
    public long Last { get; } = 1;

    /// <summary>The events of a revision.</summary>
    public IReadOnlyList<Change> At(long revision) => _byRevision.GetValueOrDefault(revision) ?? [];

    /// <summary>The events of a key.</summary>
    public IReadOnlyList<Change> Of(string key) => _byKey.GetValueOrDefault(key) ?? [];

    /// <summary>The events that wrote a value.</summary>
    public IReadOnlyList<Change> WritesOf(string value) => _byValue.GetValueOrDefault(value) ?? [];

    /// <summary>The mod revision of a key; 0 if the key does not exist.</summary>
    public long ModRevision(string key, long revision) => Pairs(revision, key) is [var found] ? found.ModRevision : 0;

    /// <summary>The revision at which a value was written; null if it was not.</summary>
    public long? RevisionOf(string value) => _byValue.TryGetValue(value, out var changes) ? changes[0].Revision : null;

    /// <summary>The first revision after a given one that deletes a key; the one after the last if there is none.</summary>
    public long NextDeletion(string key, long revision) =>
        Of(key).FirstOrDefault(change => change.Revision > revision && change.Value is null)?.Revision ?? Last + 1;

    /// <summary>The version of a key that is never deleted.</summary>
    public long Version(string key, long revision) => CountUpTo(Of(key), revision);

    /// <summary>The key-values in key order: all if the key is null, those of a range, or that of one key.</summary>
    public IReadOnlyList<Pair> Pairs(long revision, string? key = null, string? end = null)
    {
        var keys = key is null ? _keys : end is null ? [key] : _keys[IndexOf(key)..IndexOf(end)];
        List<Pair> found = [];
        foreach (var changes in keys.Select(Of))
        {
            if (CountUpTo(changes, revision) is > 0 and var count && changes[count - 1] is { Value: { } value } newest)
            {
                found.Add(new Pair(newest.Key, value, newest.Revision));
            }
        }

        return found;
    }

    private static void Add<TKey>(IDictionary<TKey, List<Change>> index, TKey key, Change change)
    {
        if (!index.TryGetValue(key, out var changes))
        {
            index.Add(key, changes = []);
        }

        changes.Add(change);
    }

    private static int CountUpTo(IReadOnlyList<Change> changes, long revision)
    {
        var (low, high) = (0, changes.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = changes[middle].Revision <= revision ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private int IndexOf(string key) => Array.BinarySearch(_keys, key, StringComparer.Ordinal) is var index && index < 0 ? ~index : index;
}
