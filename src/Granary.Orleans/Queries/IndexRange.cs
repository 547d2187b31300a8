using Granary.Client;
using Granary.Orleans.Indexes;

namespace Granary.Orleans.Queries;

/// <summary>The entries that a query selects.</summary>
/// <param name="Keys">Their range, below the folder of the index's definition.</param>
/// <param name="Parts">The encoded parts of the query's value.</param>
internal sealed record IndexRange(KeyRange Keys, string[] Parts)
{
    // The first character after those that end a part.
    private const char AfterPart = (char)(IndexValues.Terminator + 1);

    /// <summary>Selects the values that are equal to one, or whose leading parts are.</summary>
    public static IndexRange Equal(StateIndex index, object value)
    {
        var parts = PartsOf(index, value);
        return new IndexRange(Between(Join(parts) + IndexValues.Separator, Join(parts) + AfterPart), parts);
    }

    /// <summary>Selects by equality on the leading parts, and by a prefix of the next.</summary>
    public static IndexRange Prefix(StateIndex index, object prefix)
    {
        var parts = PartsOf(index, prefix);
        return parts[^1][0] == 's'
            ? new IndexRange(KeyRange.Prefix(Join(parts)), parts)
            : throw new ArgumentException("The last item of a prefix must be a string.", nameof(prefix));
    }

    /// <summary>Selects by equality on the leading parts, and by a range of the next.</summary>
    public static IndexRange Between(StateIndex index, object? from, object? before)
    {
        var start = from is null ? null : PartsOf(index, from);
        var end = before is null ? null : PartsOf(index, before);
        if (start is not null && end is not null && !start.SkipLast(1).SequenceEqual(end.SkipLast(1)))
        {
            throw new ArgumentException("The limits of the range must be equal in all items but the last.");
        }

        // An item that is null is no limit.
        var (least, excluded) = (LimitOf(start), LimitOf(end));
        if (least is not null && excluded is not null && least[0] != excluded[0])
        {
            throw new ArgumentException($"The limits of the range are of different kinds: {from!.GetType()} and {before!.GetType()}.");
        }

        var parts = (least is null ? end ?? start : start) ?? [];
        var lead = parts.Length > 1 ? Join(parts[..^1]) + IndexValues.Separator : IndexFolder.EntriesFolder;
        var afterNull = parts.Length > 1 ? $"{(char)(IndexValues.Null[0] + 1)}" : "";
        Bytes first = lead + (least is null ? afterNull : least + IndexValues.Separator);
        var last = excluded is null ? KeyRange.Prefix(lead).End : lead + excluded + IndexValues.Separator;

        // No range is empty, but this one has no entry, because each of those ends with the key of a state.
        return new IndexRange(KeyRange.Between(first, first < last ? last : first.Successor()), parts);

        static string? LimitOf(string[]? parts) => parts is null or [.., IndexValues.Null] ? null : parts[^1];
    }

    /// <summary>Refuses a query that could match nothing, because the index has other kinds of value.</summary>
    /// <param name="index">The index.</param>
    /// <param name="kinds">The kind of each part of its values; empty if it has had none.</param>
    /// <exception cref="ArgumentException">The query has other kinds.</exception>
    public void RequireKinds(StateIndex index, string kinds)
    {
        if (kinds.Length > 0 && Parts.Length > kinds.Length)
        {
            throw new ArgumentException($"The values of the {index} have {kinds.Length} items, but that of the query has {Parts.Length}.");
        }

        for (var i = 0; i < Math.Min(kinds.Length, Parts.Length); i++)
        {
            if (kinds[i] != Parts[i][0] && kinds[i] != IndexValues.Null[0] && Parts[i] != IndexValues.Null)
            {
                var where = kinds.Length > 1 ? $" as item {i + 1}" : "";
                var (held, asked) = (IndexValues.DescribeKind(kinds[i]), IndexValues.DescribeKind(Parts[i][0]));
                throw new ArgumentException($"The {index} has {held}{where}, but the query has {asked}.");
            }
        }
    }

    private static string[] PartsOf(StateIndex index, object value) => IndexValues.PartsOf(value, index.IgnoresCase) switch
    {
        [] or [IndexValues.Null, ..] => throw new ArgumentException("Null is not indexed, and neither is a tuple that starts with it."),
        var parts => parts,
    };

    private static string Join(string[] parts) => IndexFolder.EntriesFolder + string.Join(IndexValues.Separator, parts);

    private static KeyRange Between(string from, string before) => KeyRange.Between(from, before);
}
