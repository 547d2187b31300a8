using Granary.Storage.Replicas;
using Granary.Streams.Reading;

namespace Granary.Streams.SiloStream;

/// <summary>Presents the feed, or a catch-up pass over all keys, as the items of <see cref="CommitStream.Of"/>.</summary>
internal static class SiloCommits
{
    // An unlisted commit with more ranges than this is reported as changing all keys.
    private const int MaxRanges = 64;

    /// <summary>Reads commits from a revision on. Returns an empty array for a future revision, and null for a compacted one.</summary>
    public static Commit[]? Read(Replica replica, long from, int max = FeedCommits.MaxPerRead)
    {
        max = Math.Min(max, FeedCommits.MaxPerRead);
        var recent = FeedCommits.Read(replica.Feed, from, max);
        return recent is null ? HistoryCommits.Read(replica, from, max) : Array.ConvertAll(recent, LimitRanges);
    }

    private static Commit LimitRanges(Commit commit) =>
        commit.Unlisted?.Count > MaxRanges ? commit with { Unlisted = FeedCommits.AllKeys } : commit;
}
