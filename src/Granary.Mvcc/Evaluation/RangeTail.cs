using Granary.Mvcc.Keys;

namespace Granary.Mvcc.Evaluation;

/// <summary>Finds, in steps, a short range that ends with the last keys of another one.</summary>
/// <remarks>
/// Cursors move only forward. But a response needs the number of all keys anyway, and the view's cached counts then show where the last
/// ones start. That is only an estimate, so the tail is counted too, and extended if it is too short.
/// </remarks>
internal sealed class RangeTail(IKeyspaceView view, KeyRange keys, long revision, long limit) : IDisposable
{
    private RangeCount _counting = new(view, keys, revision);

    // The number of keys that the view was last asked for; 0 while the whole range is counted.
    private long _estimated;

    /// <summary>The number of keys in the whole range.</summary>
    public long Total { get; private set; }

    public KeyRange Keys { get; private set; }

    /// <summary>The number of keys at the start of <see cref="Keys"/> that are not among the last ones.</summary>
    public long Surplus { get; private set; }

    /// <inheritdoc cref="RangeCount.Step"/>
    public bool Step(ref int maxEntries)
    {
        while (_counting.Step(ref maxEntries))
        {
            var isWhole = _estimated == 0;
            Total = isWhole ? _counting.Count : Total;
            if (!isWhole && _counting.Count >= limit)
            {
                Surplus = _counting.Count - limit;
                return true;
            }

            _estimated = isWhole ? limit : 2 * _estimated;
            Keys = _estimated < Total ? keys with { Start = view.StartOfLast(keys, _estimated) } : keys;
            if (Keys == keys)
            {
                Surplus = Math.Max(0, Total - limit);
                return true;
            }

            _counting.Dispose();
            _counting = new RangeCount(view, Keys, revision);
        }

        return false;
    }

    public void Dispose() => _counting.Dispose();
}
