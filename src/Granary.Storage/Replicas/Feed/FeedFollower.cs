namespace Granary.Storage.Replicas.Feed;

/// <summary>A subscriber of a <see cref="CommitFeed"/>.</summary>
public sealed class FeedFollower : IDisposable
{
    private readonly CommitFeed _feed;
    private readonly ICommitFilter? _filter;
    private long _next;

    internal FeedFollower(CommitFeed feed, ICommitFilter? filter) => (_feed, _filter) = (feed, filter);

    /// <summary>The next revision to read. The feed may drop earlier commits.</summary>
    public long Next
    {
        get => Volatile.Read(ref _next);
        set => Volatile.Write(ref _next, value);
    }

    /// <summary>
    /// Waits until the revision <see cref="Next"/> is published, or this object is disposed. Meanwhile, <see cref="Next"/> advances past
    /// the commits that the filter skips. The continuation never runs on the publishing thread.
    /// </summary>
    public Task WaitForNext() => _feed.WaitForNext(this);

    /// <summary>Unsubscribes. The filter is not called after this method has returned.</summary>
    public void Dispose() => _feed.Leave(this);

    internal bool TrySkip(List<AppliedCommit> commits)
    {
        var areNext = commits.Count > 0 && commits[0].Revision == Next;
        if (!areNext || _filter is null || !_filter.Gate.TryEnter())
        {
            return false;
        }

        try
        {
            if (!_filter.TrySkip(commits))
            {
                return false;
            }

            Next = commits[^1].Revision + 1;
            return true;
        }
        finally
        {
            _filter.Gate.Exit();
        }
    }
}
