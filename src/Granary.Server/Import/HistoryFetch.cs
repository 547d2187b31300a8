using Granary.Server.Commands;
using Granary.Snapshots;

namespace Granary.Server.Import;

/// <summary>
/// Fetches a server's changes from a revision on, with several concurrent watches for the history. etcd rereads the remaining history for
/// every thousand revisions that it sends to a watch, but only once for all watches.
/// </summary>
internal sealed class HistoryFetch
{
    private const long MinRevisionsOfPart = 2_000;
    private const int MaxParts = 64;

    private readonly List<ChangeFetch> _past = [];
    private readonly ChangeFetch _live;
    private readonly TaskCompletionSource _hasPast = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <param name="source">The server.</param>
    /// <param name="load">Receives the changes.</param>
    /// <param name="first">The first revision to fetch.</param>
    /// <param name="current">The server's current revision.</param>
    /// <param name="retries">Resumes a watch after a lost connection.</param>
    public HistoryFetch(RemoteServer source, CopyLoad load, long first, long current, OutageRetries retries)
    {
        var each = Math.Max(MinRevisionsOfPart, ((current - first) / MaxParts) + 1);
        while (first < current)
        {
            var last = Math.Min(current, first + each - 1);
            _past.Add(new ChangeFetch(source, load.BeginChanges(), first, last, retries));
            first = last + 1;
        }

        _live = new ChangeFetch(source, load.BeginChanges(), first, long.MaxValue, retries);
    }

    /// <summary>Fetches until it is canceled.</summary>
    /// <param name="progress">Called with the number of revisions received since the previous call.</param>
    /// <param name="cancellationToken">A token that stops the fetch.</param>
    /// <exception cref="SourceCompactedException">The source has compacted the next revision.</exception>
    public async Task Run(Action<long> progress, CancellationToken cancellationToken)
    {
        using var failed = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        List<Task> fetching = [_live.Run(static _ => { }, failed.Token)];
        foreach (var part in _past)
        {
            fetching.Add(part.Run(progress, failed.Token));
        }

        var pastLeft = _past.Count;
        try
        {
            await foreach (var ended in Task.WhenEach(fetching))
            {
                await ended;
                if (--pastLeft == 0)
                {
                    _hasPast.TrySetResult();
                }
            }
        }
        finally
        {
            await failed.CancelAsync();
            await Task.WhenAll(fetching).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Waits until all changes up to a revision have been received.</summary>
    public async Task WaitFor(long revision, CancellationToken cancellationToken)
    {
        if (_past.Count > 0)
        {
            await _hasPast.Task.WaitAsync(cancellationToken);
        }

        await _live.WaitFor(revision, cancellationToken);
    }

    /// <summary>The leases that changes have referred to since the previous call.</summary>
    public HashSet<long> TakeLeases() => _live.TakeLeases();
}
