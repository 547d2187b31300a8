using Granary.Backup.Format;

namespace Granary.Backup.Histories;

/// <summary>A contiguous part of a history in which every point can be restored: a base, the unbroken chain of change files after it, and the later bases along that chain.</summary>
public sealed class Window
{
    private readonly List<BackupObject> _bases;
    private readonly List<BackupObject> _changes = [];

    private Window(BackupObject first)
    {
        _bases = [first];
        First = Last = new RestorePoint(first.Index, first.Revision, first.Time);
    }

    public RestorePoint First { get; }

    public RestorePoint Last { get; private set; }

    public IReadOnlyList<BackupObject> Bases => _bases;

    /// <summary>Each file reaches further than the one before it, and may overlap it.</summary>
    public IReadOnlyList<BackupObject> Changes => _changes;

    /// <summary>Finds the windows among the objects of one history.</summary>
    /// <param name="objects">The objects, in the order of <see cref="History.Objects"/>.</param>
    /// <param name="endOf">The last log index of an object that belongs to the history.</param>
    internal static List<Window> Of(IEnumerable<BackupObject> objects, Func<BackupObject, long> endOf)
    {
        List<Window> windows = [];

        // The change file outside any window that reaches the furthest. A later base may lie in the middle of it.
        BackupObject? unanchored = null;
        foreach (var next in objects)
        {
            if (windows is [.., var open] && next.IndexBefore <= open.Last.Index)
            {
                open.Add(next, endOf(next));
            }
            else if (next.IsBase)
            {
                windows.Add(new Window(next));
                if (unanchored is not null)
                {
                    windows[^1].Add(unanchored, endOf(unanchored));
                }
            }
            else if (unanchored is null || endOf(next) > endOf(unanchored))
            {
                unanchored = next;
            }
        }

        return windows;
    }

    private void Add(BackupObject next, long end)
    {
        if (next.IsBase)
        {
            _bases.Add(next);
            Last = next.Index == Last.Index && next.Time > Last.Time ? Last with { Time = next.Time } : Last;
        }
        else if (end > Last.Index)
        {
            // If the history forks within the file, its name does not describe that point.
            _changes.Add(next);
            Last = end == next.Index ? new RestorePoint(end, next.Revision, next.Time > Last.Time ? next.Time : Last.Time) : Last with { Index = end };
        }
    }
}
