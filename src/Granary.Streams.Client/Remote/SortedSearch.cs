namespace Granary.Streams.Remote;

internal static class SortedSearch
{
    /// <summary>Returns the number of items that meet a condition, given that those come first.</summary>
    public static int CountLeading<T>(IReadOnlyList<T> items, Func<T, bool> condition)
    {
        var low = 0;
        for (var high = items.Count; low < high;)
        {
            var middle = low + ((high - low) / 2);
            if (condition(items[middle]))
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }
}
