using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Feed;

namespace Granary.Streams.Reading;

/// <summary>Passes the feed to the owner of a <see cref="FanOut"/>. Commits that the owner's filter skips schedule no work.</summary>
/// <remarks>
/// A batch is repeated until its handler succeeds. If commits are missing, the next batch is the newest revision without its events, so
/// the owner learns of the gap immediately.
/// </remarks>
internal sealed class FeedReader(CommitFeed feed, long from, ICommitFilter filter) : IDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly FeedFollower _follower = feed.Follow(from, filter);
    private volatile bool _isDisposed;

    /// <summary>The replica from which to read the commits that the feed has dropped. Then only a compaction causes a gap.</summary>
    public Replica? History { get; init; }

    /// <summary>Starts to call the handlers on a scheduler.</summary>
    public void Start(Func<Commit[], Task> onCommits, Action<Exception> onFailure, TaskScheduler scheduler) =>
        _ = Background.Run(() => Run(onCommits, onFailure), scheduler);

    public void Dispose()
    {
        _isDisposed = true;
        _follower.Dispose();
    }

    private async Task Run(Func<Commit[], Task> onCommits, Action<Exception> onFailure)
    {
        while (true)
        {
            // Yields even if commits are waiting, so that constant writes cannot starve the scheduler's other work.
            await _follower.WaitForNext()
                .ConfigureAwait(ConfigureAwaitOptions.ContinueOnCapturedContext | ConfigureAwaitOptions.ForceYielding);
            if (_isDisposed)
            {
                return;
            }

            try
            {
                await DeliverBatch(onCommits);
            }
            catch (Exception exception)
            {
                onFailure(exception);
                await Task.Delay(RetryDelay);
            }
        }
    }

    private async Task DeliverBatch(Func<Commit[], Task> onCommits)
    {
        var commits = FeedCommits.Read(feed, _follower.Next);
        if (commits is null && History is not null)
        {
            commits = HistoryCommits.Read(History, _follower.Next);
        }

        commits ??= [FeedCommits.Unlisted(feed.LastRevision)];
        if (commits.Length > 0)
        {
            await onCommits(commits);
            _follower.Next = commits[^1].Revision + 1;
        }
    }
}
