namespace Granary.Storage.Replicas.Feed;

/// <summary>Lets a waiting subscriber of a <see cref="CommitFeed"/> pass commits that it does not need, without being woken.</summary>
public interface ICommitFilter
{
    /// <summary>Held during <see cref="TrySkip"/>. The feed never waits for it: if it is taken, the feed wakes the subscriber.</summary>
    Lock Gate { get; }

    /// <summary>Advances the subscriber past its next commits, unless it needs any of them.</summary>
    /// <remarks>It runs on the thread that applies the log, so it must be brief, and must neither block nor throw.</remarks>
    bool TrySkip(IReadOnlyList<AppliedCommit> commits);
}
