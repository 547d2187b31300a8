using System.Buffers.Text;
using System.Runtime.CompilerServices;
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

    // A caller that stops early reads few keys.
    private const int FirstKeysPerRead = 100;
    private const int MaxKeysPerRead = 5000;

    private const int MaxNameLength = 256;

    private readonly IStateCatalog _catalog;
    private readonly IStateSource<TState> _source;
    private readonly KeyRange _range;
    private readonly bool _withStates;
    private readonly bool _isDescending;

    internal StateQuery(
        IStateCatalog catalog, IStateSource<TState> source, KeyRange range, bool withStates = true, bool isDescending = false)
    {
        _catalog = catalog;
        _source = source;
        _range = range;
        _withStates = withStates;
        _isDescending = isDescending;
    }

    // A token has only what follows this part of its key, so it reveals no prefix, and cannot leave the range.
    private int CommonLength => _range.Key.Span.CommonPrefixLength(_range.End.Span);

    /// <summary>Returns the same query without the states, which it then does not read.</summary>
    public StateQuery<TState> WithoutStates() => new(_catalog, _source, _range, withStates: false, _isDescending);

    /// <summary>Returns the same query in descending order.</summary>
    public StateQuery<TState> Descending() => new(_catalog, _source, _range, _withStates, isDescending: true);

    /// <summary>Counts the results, without reading their states.</summary>
    /// <exception cref="IndexNotReadyException">The query's index may be incomplete.</exception>
    public async Task<long> CountAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            try
            {
                return await _source.Count(_range, cancellationToken)
                    ?? await new StateQuery<TState>(_catalog, _source, _range, withStates: false).LongCountAsync(cancellationToken);
            }
            catch (CompactedException)
            {
                // The next attempt has a newer revision.
            }
        }
    }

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
        await foreach (var item in Read(string.IsNullOrEmpty(token) ? default(Bytes?) : ParseToken(token), size, cancellationToken))
        {
            items.AddRange(item.Found is null ? [] : [item.Found]);
            if (items.Count == size && item.HasMore)
            {
                return new StatePage<TState>(items, Base64Url.EncodeToString(item.Key.Span[CommonLength..]));
            }
        }

        return new StatePage<TState>(items, NextToken: null);
    }

    /// <summary>Replaces each result's state once, also if the call is interrupted and then repeated with the same name.</summary>
    /// <remarks>After its end, the name changes only states that have failed, until <see cref="GrainStates.ForgetUpdateAsync"/>.</remarks>
    /// <param name="name">Up to 256 characters that identify this update among those of the service.</param>
    /// <param name="update">Returns the new state, and may change its argument. It runs concurrently, and again after a conflict.</param>
    /// <param name="options">Null for the defaults.</param>
    /// <param name="cancellationToken">A token that interrupts the update.</param>
    /// <exception cref="ArgumentException">The name is not valid, or belongs to another query.</exception>
    /// <exception cref="IndexNotReadyException">An index may be incomplete. Call it again later.</exception>
    /// <exception cref="GranaryException">The store has failed. Call it again later.</exception>
    public Task<ChangeResult<TState>> UpdateAsync(
        string name, Func<TState, TState> update, ChangeOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(name.Length, MaxNameLength, nameof(name));
        ArgumentNullException.ThrowIfNull(update);
        return Change(new StateChange<TState>(_source, _range, options ?? new()) { Name = name, Update = update }, cancellationToken);
    }

    /// <summary>Clears each result's state. If the call is interrupted, the next one does the rest.</summary>
    /// <exception cref="IndexNotReadyException">An index may be incomplete. Call it again later.</exception>
    /// <exception cref="GranaryException">The store has failed. Call it again later.</exception>
    /// <exception cref="InvalidOperationException">The silo has a move from another provider.</exception>
    public Task<ChangeResult<TState>> ClearAsync(ClearOptions? options = null, CancellationToken cancellationToken = default) =>
        Change(new StateChange<TState>(_source, _range, options ?? new()), cancellationToken);

    /// <inheritdoc/>
    /// <exception cref="IndexNotReadyException">The query's index may be incomplete.</exception>
    public async IAsyncEnumerator<FoundState<TState>> GetAsyncEnumerator(CancellationToken cancellationToken = default)
    {
        await foreach (var item in Read(after: null, FirstKeysPerRead, cancellationToken))
        {
            if (item.Found is not null)
            {
                yield return item.Found;
            }
        }
    }

    // Returns false at the end of a read, and null if a compaction has ended it.
    private static async ValueTask<bool?> TryMove(IAsyncEnumerator<SourceItem<TState>> items)
    {
        try
        {
            return await items.MoveNextAsync();
        }
        catch (CompactedException)
        {
            return null;
        }
    }

    private Task<ChangeResult<TState>> Change(StateChange<TState> change, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(change.Options.MaxPerSecond, nameof(ChangeOptions.MaxPerSecond));
        return _catalog.Changes.Run(change, cancellationToken);
    }

    private Bytes ParseToken(string token)
    {
        Bytes key = Base64Url.IsValid(token) ? (byte[])[.. _range.Key.Span[..CommonLength], .. Base64Url.DecodeFromChars(token)] : [];
        return key >= _range.Key && key < _range.End
            ? key
            : throw new ArgumentException("The token is not one of this query. Start again without it.", nameof(token));
    }

    private async IAsyncEnumerable<SourceItem<TState>> Read(Bytes? after, int limit, [EnumeratorCancellation] CancellationToken token)
    {
        for (var hasMore = true; hasMore; limit = Math.Min(4 * limit, MaxKeysPerRead))
        {
            var start = after is { } last && !_isDescending ? last.Successor() : _range.Key;
            var end = after is { } first && _isDescending ? first : _range.End;
            if (start >= end)
            {
                yield break;
            }

            hasMore = false;
            var read = new SourceRead(limit, _withStates, _isDescending);
            await using var items = _source.Read(KeyRange.Between(start, end), read, token).GetAsyncEnumerator(token);
            bool? hasMoved;
            while ((hasMoved = await TryMove(items)) is true)
            {
                (after, hasMore) = (items.Current.Key, items.Current.HasMore);
                yield return items.Current;
            }

            hasMore |= hasMoved is null;
            if (hasMore)
            {
                // The reads of a replica in this process never wait, so a long query would keep its grain and its thread.
                await Task.Yield();
            }
        }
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
