using Granary.Client;

namespace Granary.Orleans.Queries;

/// <summary>Has the results of queries in the order of some keys.</summary>
internal interface IStateSource<TState>
{
    /// <summary>Null if the states are not in a store.</summary>
    IStateSelection? Selection => null;

    /// <summary>Reads the first keys of a range at one revision, and returns each with its result, or with null if it has none.</summary>
    /// <exception cref="CompactedException">A compaction has overtaken the read, which may continue after the last key.</exception>
    IAsyncEnumerable<SourceItem<TState>> Read(KeyRange range, SourceRead read, CancellationToken cancellationToken);

    /// <summary>Counts the results; null if that takes an enumeration.</summary>
    Task<long?> Count(KeyRange range, CancellationToken cancellationToken) => Task.FromResult<long?>(null);
}

/// <param name="Limit">The most keys to read.</param>
/// <param name="WithStates">Whether the results need their states.</param>
/// <param name="IsDescending">Whether to start at the end of the range.</param>
internal readonly record struct SourceRead(int Limit, bool WithStates, bool IsDescending)
{
    public RangeOptions Options => new() { Limit = Limit, KeysOnly = true, Descending = IsDescending, OmitsCount = true };
}

/// <param name="Key">The position in the range.</param>
/// <param name="Found">The result at that position, if any.</param>
/// <param name="HasMore">Whether the range may have further keys.</param>
/// <param name="StateKey">The key of the result's state, if that is in a store.</param>
internal readonly record struct SourceItem<TState>(Bytes Key, FoundState<TState>? Found, bool HasMore, Bytes StateKey = default);
