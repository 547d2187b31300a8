using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Storage;

namespace Granary.Orleans.Indexes;

/// <summary>Visits the states of an index in pages: first those that have entries, and then all that it may cover.</summary>
internal sealed class IndexScan(StateIndex index, IndexFolder folder, IGranaryClient client, IndexKeys keys, CoveredStates covered)
{
    private static readonly RangeOptions KeysOnly = new() { KeysOnly = true };
    private static readonly RangeOptions Page = new() { KeysOnly = true, Limit = 2000, OmitsCount = true };
    private static readonly TimeSpan LockTime = TimeSpan.FromSeconds(10);

    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly ReadWindow _window = new();

    /// <param name="state">The key of a state, which need not exist.</param>
    /// <param name="entries">The encoded values of its entries on this page; null on a page of states.</param>
    public delegate Task<StateValues> Visitor(Bytes state, string[]? entries);

    /// <summary>Runs a scan unless another silo does. The lock only saves work, because each write of a record is conditional.</summary>
    public async Task RunLocked(string name, Func<Task> scan, CancellationToken cancellationToken)
    {
        IAsyncDisposable? held = null;
        try
        {
            held = await client.TryLockAsync(name, LockTime, cancellationToken);
            if (held is null)
            {
                return;
            }
        }
        catch (GranaryException exception) when (exception.Reason == FailureReason.StoreFull)
        {
            // A full store grants no lease, so the scan runs without the lock.
        }

        await using (held)
        {
            await scan();
        }
    }

    /// <summary>Visits one page, and leaves out the states that have not changed after a revision.</summary>
    /// <returns>The position of the next page, which is null at the end, and the number of states if this was a page of states.</returns>
    public async Task<(byte[]? Next, int States)> VisitPage(byte[]? position, long revision, Visitor visit, CancellationToken token)
    {
        if (position is null || !position.AsSpan().StartsWith(keys.States.Span))
        {
            return (await VisitEntries(position, revision, visit, token), 0);
        }

        var (listed, next) = await covered.List(index, KeyRange.Between(position, KeyRange.Prefix(keys.States).End), token);
        var changed = listed.FindAll(state => state.ModRevision > revision);
        await InWindows(changed, state => visit(state.Key, entries: null));
        return (next?.ToArray(), changed.Count);
    }

    /// <summary>Reads as many states concurrently as their sizes allow.</summary>
    public async Task InWindows<T>(List<T> items, Func<T, Task<StateValues>> visit)
    {
        for (var at = 0; at < items.Count;)
        {
            var part = items.GetRange(at, Math.Min(_window.Count, items.Count - at));
            _window.Adapt((await Task.WhenAll(part.Select(visit))).Max(static state => state.Bytes));
            at += part.Count;
        }
    }

    private async Task<byte[]> VisitEntries(byte[]? position, long revision, Visitor visit, CancellationToken cancellationToken)
    {
        var all = KeyRange.Prefix(folder.AllEntries);
        var page = await client.RangeAsync(KeyRange.Between(position ?? all.Key, all.End), Page, cancellationToken);
        var byState = page.KeyValues.Select(entry => keys.Parse(index, entry.Key))
            .GroupBy(static one => one.State, static one => one.Value)
            .ToList();
        var hasChanged = await Task.WhenAll(byState.Select(state => HasChanged(state.Key)));
        await InWindows([.. byState.Where((_, i) => hasChanged[i])], state => visit(state.Key, [.. state]));
        return (page.HasMore ? page.KeyValues[^1].Key.Successor() : keys.States).ToArray();

        async Task<bool> HasChanged(Bytes state)
        {
            if (revision == 0)
            {
                return true;
            }

            var read = await _batcher.Txn(new StoreWrite(state, 0, Op.Range(state, KeysOnly)), cancellationToken);
            return read.Results[0].Range!.KeyValues is not [var stored] || stored.ModRevision > revision;
        }
    }
}
