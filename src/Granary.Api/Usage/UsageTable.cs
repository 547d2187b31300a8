using Google.Protobuf;
using Granary.Mvcc.Keys;
using Granary.Mvcc.Limits;
using Granary.Storage.Replicas.Views;
using Granary.Storage.Usage;

namespace Granary.Api.Usage;

/// <summary>The rows of a usage report. Sizes start as estimates, which an exact count replaces where it is affordable.</summary>
internal sealed class UsageTable(PrefixGrouping grouping)
{
    // In the units of SizeCursor: about a tenth of a second. A row that would take more than a quarter of it keeps its estimate.
    private const int CountBudget = 200_000;
    private const int RowBudget = CountBudget / 4;

    private readonly Dictionary<(ByteString Prefix, bool IsDirect), UsageRow> _rows = [];
    private UsageRow? _last;

    public IEnumerable<UsageRow> Rows => _rows.Values.Where(static row => !row.IsEmpty);

    /// <summary>Whether there may be keys that are in no row, because they were neither sampled nor counted.</summary>
    public bool MayLackKeys { get; private set; }

    /// <summary>Returns the row of a key, which is created if necessary.</summary>
    public UsageRow RowOf(ReadOnlySpan<byte> key)
    {
        var (length, isDirect) = grouping.RowOf(key);
        if (_last?.IsDirect != isDirect || !_last.Prefix.Span.SequenceEqual(key[..length]))
        {
            var prefix = ByteString.CopyFrom(key[..length]);
            if (!_rows.TryGetValue((prefix, isDirect), out _last))
            {
                _rows.Add((prefix, isDirect), _last = new UsageRow(prefix, isDirect) { IsLiveEstimated = MayLackKeys });
            }
        }

        return _last;
    }

    public void AddSizes(SizeSamples live, SizeSamples history, Func<ByteString, bool> isVisible)
    {
        MayLackKeys = !live.IsExact;
        foreach (var version in live.Versions.Where(version => isVisible(version.Key)))
        {
            var row = RowOf(version.Key.Span);
            row.Keys += version.Count;
            row.LiveBytes += version.Bytes;
        }

        foreach (var version in history.Versions.Where(version => isVisible(version.Key)))
        {
            RowOf(version.Key.Span).HistoryBytes += version.Bytes;
        }
    }

    /// <summary>Counts the keys in order, and skips the large rows. That also finds the small prefixes that the sample has missed.</summary>
    /// <param name="view">The state to count.</param>
    /// <param name="isVisible">Whether a key counts; null if all do.</param>
    public void Count(ReplicaView view, Func<ByteString, bool>? isVisible)
    {
        var skipped = new HashSet<UsageRow>();
        var reached = ByteString.Empty;
        using var cursor = new SizeCursor(view, KeyRange.OfPrefix(grouping.Prefix), CountBudget);
        for (var hasKey = cursor.MoveNext(); hasKey;)
        {
            if (isVisible?.Invoke(ByteString.CopyFrom(cursor.Key)) is false)
            {
                hasKey = cursor.MoveNext();
                continue;
            }

            var row = RowOf(cursor.Key);
            row.Counted += new DataSize(1, cursor.Bytes);
            reached = row.IsDirect ? reached : row.Prefix;
            if (row.IsDirect || Math.Max(SizeCursor.CostOf(row.Keys, row.LiveBytes), SizeCursor.CostOf(row.Counted.Keys, row.Counted.Bytes)) < RowBudget)
            {
                hasKey = cursor.MoveNext();
            }
            else
            {
                // The row's prefix ends with '/', so it has an end.
                skipped.Add(row);
                hasKey = cursor.Seek(KeyRange.OfPrefix(row.Prefix).End.Span);
            }
        }

        MayLackKeys = cursor.IsExhausted;
        foreach (var row in _rows.Values)
        {
            row.IsLiveEstimated = skipped.Contains(row) || (cursor.IsExhausted && (row.IsDirect || KeyRange.Compare(row.Prefix, reached) >= 0));
            row.Keys = row.IsLiveEstimated ? Math.Max(row.Keys, row.Counted.Keys) : row.Counted.Keys;
            row.LiveBytes = row.IsLiveEstimated ? Math.Max(row.LiveBytes, row.Counted.Bytes) : row.Counted.Bytes;
        }
    }
}
