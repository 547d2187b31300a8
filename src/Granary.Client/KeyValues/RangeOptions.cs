using Granary.Protos;

namespace Granary.Client;

/// <summary>Options for reading a range: revision, limit, filters and sort order.</summary>
public sealed record RangeOptions
{
    internal static readonly RangeOptions Default = new();
    internal static readonly RangeOptions FirstKey = new() { Limit = 1, KeysOnly = true, OmitsCount = true };

    /// <summary>The maximum number of key-values to return, or 0 for no limit.</summary>
    public long Limit { get; init; }

    /// <summary>The revision to read, or 0 for the latest.</summary>
    public long Revision { get; init; }

    /// <summary>
    /// Whether the read is serializable instead of linearizable: the server responds from its local replica, which may be stale.
    /// </summary>
    public bool IsSerializable { get; init; }

    /// <summary>Whether to return keys without their values.</summary>
    public bool KeysOnly { get; init; }

    /// <summary>Whether to return only the number of keys.</summary>
    public bool CountOnly { get; init; }

    /// <summary>The field to sort by.</summary>
    public SortTarget SortBy { get; init; }

    /// <summary>Whether to sort in descending order.</summary>
    public bool Descending { get; init; }

    /// <summary>The lowest mod revision to return, or 0 for no bound.</summary>
    public long MinModRevision { get; init; }

    /// <summary>The highest mod revision to return, or 0 for no bound.</summary>
    public long MaxModRevision { get; init; }

    /// <summary>The lowest create revision to return, or 0 for no bound.</summary>
    public long MinCreateRevision { get; init; }

    /// <summary>The highest create revision to return, or 0 for no bound.</summary>
    public long MaxCreateRevision { get; init; }

    /// <summary>Whether the caller ignores the result's count, for which a server that has just started scans the whole range.</summary>
    internal bool OmitsCount { get; init; }

    internal RangeRequest Request(KeyRange range) => new()
    {
        Key = range.Key.Wrapped,
        RangeEnd = range.End.Wrapped,
        Limit = Limit,
        Revision = Revision,
        Serializable = IsSerializable,
        KeysOnly = KeysOnly,
        CountOnly = CountOnly,
        OmitCount = OmitsCount,
        SortTarget = (RangeRequest.Types.SortTarget)SortBy,
        SortOrder = Descending ? RangeRequest.Types.SortOrder.Descend
            : SortBy == SortTarget.Key ? RangeRequest.Types.SortOrder.None : RangeRequest.Types.SortOrder.Ascend,
        MinModRevision = MinModRevision,
        MaxModRevision = MaxModRevision,
        MinCreateRevision = MinCreateRevision,
        MaxCreateRevision = MaxCreateRevision,
    };
}
