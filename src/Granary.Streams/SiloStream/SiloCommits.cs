using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;
using Granary.Streams.Reading;

namespace Granary.Streams.SiloStream;

/// <summary>Presents the feed, or a catch-up pass over all keys, as the items of <see cref="CommitStream.Of"/>.</summary>
internal static class SiloCommits
{
    // An unlisted commit with more ranges than this is reported as changing all keys.
    private const int MaxRanges = 64;

    // A commit in history that exceeds a limit by itself is unlisted.
    private static readonly PassLimits Limits = new(Cursors: 1, Changes: 4096, Bytes: 8 << 20);

    /// <summary>Reads commits from a revision on. Returns an empty array for a future revision, and null for a compacted one.</summary>
    public static Commit[]? Read(Replica replica, long from, int max = FeedCommits.MaxPerRead)
    {
        max = Math.Min(max, FeedCommits.MaxPerRead);
        var recent = FeedCommits.Read(replica.Feed, from, max);
        return recent is null ? ReadHistory(replica, from, max) : Array.ConvertAll(recent, LimitRanges);
    }

    private static Commit LimitRanges(Commit commit) =>
        commit.Unlisted?.Count > MaxRanges ? commit with { Unlisted = FeedCommits.AllKeys } : commit;

    private static Commit[]? ReadHistory(Replica replica, long from, int max)
    {
        var pass = new CatchUpPass(Limits with { Revisions = max });
        pass.TryAdd(new Cursor(KeyRange.All, new EventSelection { HasPrevKv = true, MaySplitRevision = true }, from));
        pass.Run(replica);
        var part = pass.Members[0].Part;
        if (part.IsCompacted)
        {
            return null;
        }

        List<Commit> commits = [];
        foreach (var events in part.ByRevision())
        {
            var revision = events[0].Kv.ModRevision;
            var isWhole = revision < part.End.Revision;
            commits.Add(isWhole ? new Commit(revision, events.ToArray(), TraceParent: null) : FeedCommits.Unlisted(revision));
        }

        if (commits.Count == 0 && part.StoreRevision >= from)
        {
            // A store's initial revision has no events.
            commits.Add(new Commit(part.StoreRevision.Value, [], TraceParent: null));
        }

        return [.. commits];
    }
}
