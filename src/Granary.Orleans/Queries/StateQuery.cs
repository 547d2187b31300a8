using System.Buffers.Text;
using Granary.Client;
using Granary.Orleans.Queries;
using Orleans.Runtime;

namespace Granary.Orleans;

/// <summary>The states that match a query of <see cref="GrainStates"/>. Enumerating it reads one page at a time.</summary>
/// <remarks>
/// Each read is of the store's current revision, so no compaction ends a query. A state whose indexed value changes between two reads may
/// appear twice or not at all. A state appears once for each of its values that match.
/// </remarks>
public sealed class StateQuery<TState> : IAsyncEnumerable<FoundState<TState>>
{
    private const int MaxPageSize = 10_000;

    // States can have a megabyte each, and keys are small.
    private const int StatesPerRead = 100;
    private const int KeysPerRead = 5000;

    private readonly IStateSource<TState> _source;
    private readonly KeyRange _range;
    private readonly bool _withStates;

    internal StateQuery(IStateSource<TState> source, KeyRange range, bool withStates = true)
    {
        _source = source;
        _range = range;
        _withStates = withStates;
    }

    private int ReadLimit => _withStates || _source is not ListedStates<TState> ? StatesPerRead : KeysPerRead;

    // A token has only what follows this part of its key, so it reveals no prefix, and cannot leave the range.
    private int CommonLength => _range.Key.Span.CommonPrefixLength(_range.End.Span);

    /// <summary>Returns the same query without the states. A list then reads only keys.</summary>
    public StateQuery<TState> WithoutStates() => new(_source, _range, withStates: false);

    /// <summary>Counts the results. It takes as long as enumerating them without their states.</summary>
    /// <exception cref="IndexNotReadyException">The query's index may be incomplete.</exception>
    public Task<long> CountAsync(CancellationToken cancellationToken = default) =>
        WithoutStates().LongCountAsync(cancellationToken).AsTask();

    /// <summary>Returns one page of the results.</summary>
    /// <param name="size">The number of results, from 1 to 10,000. Only the last page has fewer.</param>
    /// <param name="token">The <see cref="StatePage{TState}.NextToken"/> of the previous page; null or empty for the first.</param>
    /// <param name="cancellationToken">A token that cancels the query.</param>
    /// <exception cref="ArgumentException">The token is not one of this query.</exception>
    /// <exception cref="IndexNotReadyException">The query's index may be incomplete.</exception>
    public async Task<StatePage<TState>> GetPageAsync(int size, string? token = null, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(size);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(size, MaxPageSize);
        List<FoundState<TState>> items = [];
        Bytes? next = string.IsNullOrEmpty(token) ? _range.Key : KeyAfter(ParseToken(token));
        while (next is { } from && items.Count < size)
        {
            next = await Read(from, Math.Min(size - items.Count, ReadLimit), items, cancellationToken);
        }

        return new StatePage<TState>(items, next is { } key ? Base64Url.EncodeToString(key.Span[CommonLength..^1]) : null);
    }

    /// <inheritdoc/>
    /// <exception cref="IndexNotReadyException">The query's index may be incomplete.</exception>
    public async IAsyncEnumerator<FoundState<TState>> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        List<FoundState<TState>> items = [];
        for (Bytes? next = _range.Key; next is { } from; items.Clear())
        {
            next = await Read(from, ReadLimit, items, cancellationToken);
            foreach (var item in items)
            {
                yield return item;
            }
        }
    }

    private static Bytes KeyAfter(Bytes key) => (byte[])[.. key.Span, 0];

    private Bytes ParseToken(string token)
    {
        Bytes key = Base64Url.IsValid(token) ? (byte[])[.. _range.Key.Span[..CommonLength], .. Base64Url.DecodeFromChars(token)] : [];
        return key >= _range.Key && key < _range.End
            ? key
            : throw new ArgumentException("The token is not one of this query. Start again without it.", nameof(token));
    }

    // Returns the key at which the next read starts, or null at the end.
    private async Task<Bytes?> Read(Bytes from, int limit, List<FoundState<TState>> items, CancellationToken cancellationToken)
    {
        while (from < _range.End)
        {
            try
            {
                var (keys, found) = await _source.Read(KeyRange.Between(from, _range.End), limit, _withStates, cancellationToken);
                items.AddRange(found.OfType<FoundState<TState>>());
                return keys.HasMore ? KeyAfter(keys.KeyValues[^1].Key) : default(Bytes?);
            }
            catch (CompactedException)
            {
                // The next attempt has a newer revision.
            }
        }

        return null;
    }
}

/// <summary>A grain that has a matching state.</summary>
/// <param name="GrainId">The grain.</param>
/// <param name="StateName">The name of its state.</param>
/// <param name="State">A copy of the stored state; the default for a query without states.</param>
public sealed record FoundState<TState>(GrainId GrainId, string StateName, TState? State);

/// <summary>A part of a query's results.</summary>
/// <param name="Items">The results.</param>
/// <param name="NextToken">Continues the query on any silo and at any time, and needs no escaping in a URL. Null at the end.</param>
public sealed record StatePage<TState>(IReadOnlyList<FoundState<TState>> Items, string? NextToken);
