using Granary.Backup.Format;
using Granary.Backup.Histories;

namespace Granary.Backup.Restoring;

/// <summary>The objects from which a point is restored: the newest base before it, and the change files from there on.</summary>
internal sealed record RestorePlan(BackupObject Base, IReadOnlyList<BackupObject> Changes)
{
    /// <param name="history">The history.</param>
    /// <param name="target">The point.</param>
    /// <param name="damaged">The objects that have turned out to be damaged.</param>
    /// <param name="caveat">A sentence to add to the error, or null.</param>
    /// <exception cref="BackupException">The point cannot be restored. The message names the nearest points that can.</exception>
    public static RestorePlan For(History history, RestoreTarget target, IReadOnlyList<BackupDamagedException> damaged, string? caveat)
    {
        var windows = history.WindowsWithout([.. damaged.Select(static damage => damage.Damaged)]);
        var before = windows.LastOrDefault(window => target.Includes(window.First.Revision, window.First.Time));
        if (before is null || !Reaches(history, before, target))
        {
            var after = windows.FirstOrDefault(window => !target.Includes(window.First.Revision, window.First.Time));
            var problems = damaged.Select(static damage => damage.Problem).Concat(MissingObjects.Of(history));
            var mayBePending = before is not null && history.Objects.All(one => history.EndOf(one) <= before.Last.Index)
                && before.Last.Index >= history.ExpectedIndex;
            var advice = mayBePending
                ? $"The newest restorable point is {before!.Last}. If the server is running, the upload of later revisions may be pending: "
                    + "wait for its --backup-interval, and run the command again"
                : Alternatives(before, after);
            string?[] sentences = [$"{target} cannot be restored", .. problems.Select(static problem => $"{problem}"), advice, caveat];
            throw new BackupException(string.Join(". ", sentences.OfType<string>()));
        }

        var snapshot = before.Bases.Last(one => target.Includes(one.Revision, one.Time));
        var changes = new List<BackupObject>();
        foreach (var file in before.Changes.Where(file => history.EndOf(file) > snapshot.Index).TakeWhile(file => !(file.RevisionBefore > target.Revision)))
        {
            changes.Add(file);
            if (file.Time > target.Time && history.EndOf(file) == file.Index)
            {
                break;
            }
        }

        return new RestorePlan(snapshot, changes);
    }

    // A time after the last change is restorable too, unless the backup is known to have had a later change.
    private static bool Reaches(History history, Window window, RestoreTarget target) => target switch
    {
        { Revision: { } revision } => revision <= window.Last.Revision,
        { Time: { } time } => time <= window.Last.Time || (window.Last.Index >= history.ExpectedIndex && history.Objects.All(one => history.EndOf(one) <= window.Last.Index)),
        _ => window.Last.Index >= history.ExpectedIndex,
    };

    private static string Alternatives(Window? before, Window? after) => (before, after) switch
    {
        (null, null) => "The backup has no usable base snapshot; a server uploads its first one right after it starts",
        (null, _) => $"The oldest restorable point is {after.First}",
        (_, null) => $"The newest restorable point is {before.Last}: pass --to-revision {before.Last.Revision}",
        _ => $"The newest restorable point before it is {before.Last}, and the next is {after.First}",
    };
}
