using Granary.Backup.Format;
using Granary.Backup.Histories;
using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Tests;

/// <summary>Retention on random catalogs with elections, overlapping files, gaps and forks.</summary>
public sealed class RetentionTests
{
    [Fact]
    public void No_history_loses_a_point_in_the_retention_period()
    {
        var deleted = 0;
        for (var seed = 0; seed < 500; seed++)
        {
            var random = new Random(seed);
            var objects = new List<BackupObject>();
            var heads = new List<LogPosition> { Grow(objects, default, random) };
            if (random.Next(2) == 0 && objects.FindAll(static one => !one.IsBase) is { Count: > 0 } files && files[random.Next(files.Count)] is var forked)
            {
                heads.Add(Grow(objects, new LogPosition(forked.LeaderId, forked.Index), random));
            }

            var (catalog, cutoff) = (new Catalog(1, objects, []), random.Next(300));
            var expired = Retention.Expired(catalog, catalog.HistoryOf([heads[random.Next(heads.Count)]]), TimeOf(cutoff), []);
            var after = new Catalog(1, [.. objects.Except(expired)], []);
            deleted += expired.Count;
            foreach (var head in heads)
            {
                var points = Points(catalog.HistoryOf([head]));
                var lost = points.Where(index => index >= cutoff || index == points.Max()).Except(Points(after.HistoryOf([head])));
                Assert.True(!lost.Any(), $"seed {seed} loses {string.Join(',', lost)}");
            }
        }

        Assert.True(deleted > 1000, $"only {deleted} objects expired");
    }

    [Fact]
    public void A_fork_with_a_shorter_retention_keeps_what_the_originals_manifest_names()
    {
        var objects = new List<BackupObject>();
        var original = Grow(objects, default, new Random(1));
        var manifest = new Manifest(objects.FindAll(static one => one.IsBase), objects[^1]);
        var fork = Grow(objects, original, new Random(2));
        var catalog = new Catalog(1, objects, [manifest]);
        var (own, now) = (catalog.HistoryOf([fork]), TimeOf(fork.Index));

        Assert.Contains(manifest.Bases[0], Retention.Expired(catalog, own, now, []));
        var kept = new Catalog(1, [.. objects.Except(Retention.Expired(catalog, own, now, [manifest]))], []);
        Assert.Equal(Points(catalog.HistoryOf([original])), Points(kept.HistoryOf([original])));
        Assert.Equal((false, true), (Retention.IsSuperseded(manifest, own, TimeOf(original.Index)), Retention.IsSuperseded(manifest, own, now)));
    }

    // A record's revision and its time in seconds both equal its index.
    private static DateTimeOffset TimeOf(long index) => DateTimeOffset.UnixEpoch.AddSeconds(index);

    private static List<int> Points(History history) =>
        [.. history.Windows.SelectMany(static window => Enumerable.Range((int)window.First.Index, (int)(window.Last.Index - window.First.Index + 1)))];

    private static LogPosition Grow(List<BackupObject> objects, LogPosition start, Random random)
    {
        var (parent, position) = (start, start with { LeaderId = (ulong)random.NextInt64(1, long.MaxValue) });
        for (var step = 0; step < 40; step++)
        {
            var (kind, end) = (random.Next(12), position.Index + random.Next(1, 10));
            if (kind == 0 && step > 0)
            {
                (parent, position) = (position, position with { LeaderId = (ulong)random.NextInt64(1, long.MaxValue) });
            }

            // Kind 1 leaves a gap, and kind 2 overlaps the previous file.
            if (kind != 1)
            {
                Add(isBase: false, kind == 2 ? Math.Max(parent.Index, position.Index - 3) : position.Index, end);
            }

            if (kind is 1 or 3 or 4 || objects.Count == 1)
            {
                Add(isBase: true, end, end);
            }

            position = position with { Index = end };
        }

        return position;

        void Add(bool isBase, long before, long index) => objects.Add(new BackupObject
        {
            ClusterId = 1,
            IsBase = isBase,
            LeaderId = position.LeaderId,
            Parent = parent,
            IndexBefore = before,
            Index = index,
            RevisionBefore = before,
            Revision = index,
            Time = TimeOf(index),
        });
    }
}
