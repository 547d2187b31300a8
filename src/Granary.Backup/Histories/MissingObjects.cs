using Granary.Backup.Format;

namespace Granary.Backup.Histories;

/// <summary>Finds the objects that a history has lost, from its listing and its manifests alone.</summary>
public static class MissingObjects
{
    public static List<BackupProblem> Of(History history) => Lost(history) is { Count: > 0 } lost ? lost : [.. OpenGap(history)];

    /// <summary>The first change file after the newest restorable point, if there is one.</summary>
    public static IEnumerable<BackupProblem> OpenGap(History history) => history.Objects
        .Where(one => history.Windows is not [.., var newest] || history.EndOf(one) > newest.Last.Index).Take(1)
        .Select(static one => new BackupProblem(one.Name, "and the change files after it cannot be restored until the server has uploaded a new base snapshot"));

    private static List<BackupProblem> Lost(History history)
    {
        var retained = history.RetainedIndex;
        var listed = history.Objects.Where(static one => one.IsBase).Select(static one => one.Name).ToHashSet();
        var lostBases = history.Manifests.SelectMany(static manifest => manifest.Bases).Where(one => one.Index >= retained && listed.Add(one.Name)).ToList();
        var problems = lostBases.ConvertAll(static one => new BackupProblem(one.Name, "is missing"));

        // With the lost bases in their places, only holes in the change files remain.
        var objects = history.Objects.Concat(lostBases).Where(one => history.EndOf(one) >= retained).OrderBy(static one => one.IndexBefore).ToList();
        var bases = objects.FindAll(static one => one.IsBase);
        if (bases.Count == 0)
        {
            return problems;
        }

        var (reached, expected) = (bases[0].Index, history.ExpectedIndex);
        foreach (var next in objects)
        {
            // A hole is a gap, and no loss, if the server has recorded it with its next base, or is still uploading that base.
            if (next.IndexBefore > reached && reached < expected && bases.Find(one => one.Index >= next.IndexBefore) is not { IsStart: true })
            {
                problems.Add(Hole(history, reached, next.IndexBefore));
            }

            reached = Math.Max(reached, history.EndOf(next));
        }

        return reached < expected ? [.. problems, Hole(history, reached, expected)] : problems;
    }

    private static BackupProblem Hole(History history, long after, long last) => new(
        history.Manifests.Select(static manifest => manifest.Newest).FirstOrDefault(one => !one.IsBase && one.Index == last)?.Name ?? $"{BackupObject.ChangesUpTo(history.ClusterId, last)}_*",
        $"is missing: no change file has the log records {after + 1} to {last}");
}
