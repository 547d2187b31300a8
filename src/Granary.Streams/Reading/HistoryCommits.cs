using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;

namespace Granary.Streams.Reading;

/// <summary>Reads the commits that the feed has dropped, by a catch-up pass over all keys.</summary>
internal static class HistoryCommits
{
    // A commit in history that exceeds a limit by itself is unlisted.
    private static readonly PassLimits Limits = new(Cursors: 1, Changes: 4096, Bytes: 8 << 20, FeedCommits.MaxPerRead);

    /// <summary>Reads commits from a revision on. Returns null if that revision is compacted.</summary>
    public static Commit[]? Read(Replica replica, long from)
    {
        using var pass = new CatchUpPass(Limits);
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
