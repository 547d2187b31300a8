using System.Diagnostics;
using Granary.Client;
using Granary.Orleans.Queries;

namespace Granary.Orleans.Changes;

/// <summary>One call of an update or a clear. It passes the states to their lanes a page at a time, at the caller's rate.</summary>
/// <param name="change">What the caller has asked for.</param>
/// <param name="journal">Null for a clear, and for the dry run of an update that has not begun.</param>
/// <param name="visit">Changes one state, whose earlier attempt has failed if the flag is set.</param>
/// <param name="report">Runs after each page.</param>
internal sealed class ChangeRun<TState>(
    StateChange<TState> change, UpdateJournal? journal, Func<Bytes, bool, CancellationToken, Task> visit, Action report)
{
    private const int MaxPageSize = 10_000;

    private readonly long _interval = Stopwatch.Frequency / change.Options.MaxPerSecond;
    private readonly Lock _gate = new();
    private long _nextTurn;

    private int PageSize => Math.Min(change.Options.MaxPerSecond, MaxPageSize);

    public async Task Run(CancellationToken cancellationToken)
    {
        var position = journal is null ? default(Bytes) : await journal.ReadPosition(cancellationToken);
        await foreach (var page in (journal?.FailedStates(cancellationToken) ?? AsyncEnumerable.Empty<Bytes>()).Chunk(PageSize))
        {
            await Visit(page, isRetry: true, cancellationToken);
        }

        if (position is not { } after)
        {
            return;
        }

        var written = change.Options.IsDryRun ? null : journal;
        await foreach (var page in change.Source.Selection!.Candidates(change.Range, after, cancellationToken).Chunk(PageSize))
        {
            await Visit(page, isRetry: false, cancellationToken);
            await (written?.Advance(page[^1], cancellationToken) ?? Task.CompletedTask);
        }

        await (written?.End(cancellationToken) ?? Task.CompletedTask);
    }

    private async Task Visit(Bytes[] page, bool isRetry, CancellationToken cancellationToken)
    {
        var parallel = new ParallelOptions { MaxDegreeOfParallelism = UpdateJournal.Lanes, CancellationToken = cancellationToken };
        await Parallel.ForEachAsync(page.GroupBy(UpdateJournal.LaneOf), parallel, async (lane, token) =>
        {
            foreach (var key in lane)
            {
                await WaitForTurn(token);
                await visit(key, isRetry, token);
            }
        });
        report();
    }

    // The turns are evenly spaced, and a slow store earns no burst.
    private Task WaitForTurn(CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var now = Stopwatch.GetTimestamp();
        long turn;
        lock (_gate)
        {
            turn = Math.Max(now, _nextTurn);
            _nextTurn = turn + _interval;
        }

        return Task.Delay(Stopwatch.GetElapsedTime(now, turn), cancellationToken);
    }
}
