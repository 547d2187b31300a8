using Granary.Backup.Format;
using Granary.Backup.Histories;

namespace Granary.Backup.Restoring;

/// <summary>What is wrong with a history, and what can be restored in spite of that.</summary>
public sealed record HistoryCheck(History History, IReadOnlyList<Window> Windows, IReadOnlyList<BackupProblem> Problems)
{
    /// <summary>Checks the listing alone.</summary>
    public static HistoryCheck OfListing(History history) => new(history, history.Windows, MissingObjects.Of(history));

    /// <summary>Also reads every object, checks its checksums, and decodes its records.</summary>
    /// <param name="history">The history.</param>
    /// <param name="reader">The backup.</param>
    /// <param name="progress">Called with the stored bytes that were read since the previous call.</param>
    /// <param name="cancellationToken">A token that cancels the check.</param>
    public static HistoryCheck OfContent(History history, BackupReader reader, Action<long> progress, CancellationToken cancellationToken)
    {
        var damaged = new List<BackupDamagedException>();
        foreach (var snapshot in history.Objects.Where(static one => one.IsBase))
        {
            Check(() => reader.ReadBase(snapshot, Stream.Null, progress, cancellationToken));
        }

        foreach (var (file, records) in reader.ReadChanges(history.Objects.Where(static one => !one.IsBase), cancellationToken))
        {
            Check(() => _ = records.Last());
            progress(file.Bytes);
        }

        // The server's retention may have deleted objects since the listing.
        var retained = damaged.Count == 0 ? 0 : reader.List(cancellationToken).Histories.FirstOrDefault(now => now.Id == history.Id)?.RetainedIndex ?? 0;
        var problems = damaged.Where(damage => !IsExpired(damage.Damaged)).Select(static damage => damage.Problem);
        return new HistoryCheck(history, history.WindowsWithout([.. damaged.Select(static damage => damage.Damaged)]), [.. MissingObjects.Of(history), .. problems]);

        bool IsExpired(BackupObject one) => retained > history.RetainedIndex && (one.IsBase ? one.Index < retained : one.Index <= retained);

        void Check(Action read)
        {
            try
            {
                read();
            }
            catch (BackupDamagedException damage)
            {
                damaged.Add(damage);
            }
        }
    }
}
