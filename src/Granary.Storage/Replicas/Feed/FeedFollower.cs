namespace Granary.Storage.Replicas;

/// <summary>A subscriber of a <see cref="CommitFeed"/>.</summary>
public sealed class FeedFollower : IDisposable
{
    private readonly CommitFeed _feed;
    private long _next;

    internal FeedFollower(CommitFeed feed) => _feed = feed;

    /// <summary>The next revision to read. The feed may drop earlier commits.</summary>
    public long Next
    {
        get => Volatile.Read(ref _next);
        set => Volatile.Write(ref _next, value);
    }

    public void Dispose() => _feed.Leave(this);
}
