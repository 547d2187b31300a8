using System.Runtime.CompilerServices;
using Granary.Client;
using Granary.Orleans.Expiry;

namespace Granary.Orleans.Queries;

/// <summary>Leaves out the results of another source that have expired, but are not cleared yet.</summary>
/// <remarks>A query without states reads them only while many are overdue, or while the expiry's index is incomplete.</remarks>
internal sealed class UnexpiredStates<TState>(IStateSource<TState> source, ExpiredStates expired) : IStateSource<TState>
{
    private const int ConcurrentReads = 64;

    /// <summary>A change looks at each state's expiry itself.</summary>
    public IStateSelection? Selection => source.Selection;

    public async IAsyncEnumerable<SourceItem<TState>> Read(
        KeyRange range, SourceRead read, [EnumeratorCancellation] CancellationToken token)
    {
        if (read.WithStates || await expired.TryClearAll(typeof(TState), token))
        {
            await foreach (var item in source.Read(range, read, token))
            {
                yield return read.WithStates && item.Found is { } found && expired.HasExpired(typeof(TState), found.State)
                    ? item with { Found = null }
                    : item;
            }

            yield break;
        }

        await foreach (var items in source.Read(range, read, token).Chunk(ConcurrentReads))
        {
            foreach (var item in await Task.WhenAll(items.Select(Checked)))
            {
                yield return item;
            }
        }

        async Task<SourceItem<TState>> Checked(SourceItem<TState> item) =>
            item.Found is null || await expired.IsLive(typeof(TState), item.StateKey, token) ? item : item with { Found = null };
    }

    public async Task<long?> Count(KeyRange range, CancellationToken cancellationToken) =>
        await expired.TryClearAll(typeof(TState), cancellationToken) ? await source.Count(range, cancellationToken) : null;
}
