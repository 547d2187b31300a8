using System.CommandLine;
using Granary.Backup.Histories;
using Granary.Backup.Restoring;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Server.Commands;
using Granary.Storage.Replicas.Records;

namespace Granary.Server.Backups;

/// <summary><c>granary backup changes</c>: finds the revision of an accident, even if the store has compacted it.</summary>
internal static class BackupChangesCommand
{
    public static Command Create()
    {
        var prefix = new Option<string>("--prefix") { Description = @"Only revisions that changed keys with this prefix. \xNN stands for any byte.", HelpName = "PREFIX" };
        var deletions = new Option<bool>("--deletions") { Description = "Only revisions that deleted such keys." };
        var since = new Option<string>("--since") { Description = $"Only revisions after this time: {PointArguments.TimeHelp}.", HelpName = "TIME" };
        var command = new Command("changes", "Print one line for each revision in the backup, with its time and the keys that it changed.") { prefix, deletions, since };
        var backup = new BackupArguments();
        backup.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(() =>
        {
            var keys = KeyRange.OfPrefix(KeyText.Unescape(parsed.GetValue(prefix) ?? ""));
            var start = parsed.GetValue(since) is { } text ? PointArguments.ParseTime(since.Name, text) : DateTimeOffset.MinValue;
            using var reader = backup.Open(parsed);
            var history = backup.Select(parsed, reader, running: null, cancellationToken);
            foreach (var line in Records(reader, history, start, cancellationToken).SelectMany(record => Lines(record, keys, parsed.GetValue(deletions))))
            {
                Console.WriteLine(line);
            }

            Reports.Warn(reader.Warnings());
            if (history.Objects.MaxBy(one => (history.EndOf(one), one.Time)) is { } newest)
            {
                var end = new RestorePoint(newest.Index, newest.Revision, newest.Time);
                Console.Error.WriteLine($"granary: the backup ends with {end}; any later writes are not uploaded yet");
            }

            return Task.FromResult(0);
        }, cancellationToken));
        return command;
    }

    private static IEnumerable<BackupRecord> Records(BackupReader reader, History history, DateTimeOffset start, CancellationToken cancellationToken)
    {
        var index = 0L;
        foreach (var (file, records) in reader.ReadChanges(history.Objects.Where(one => !one.IsBase && one.Time >= start), cancellationToken))
        {
            // Change files may overlap.
            var (after, end) = (index, history.EndOf(file));
            index = Math.Max(index, end);
            foreach (var record in records.Where(record => record.Index > after && record.Index <= end && record.Time >= start))
            {
                yield return record;
            }
        }
    }

    private static IEnumerable<string> Lines(BackupRecord record, KeyRange keys, bool onlyDeletions)
    {
        var batch = record.Record as CommitsRecord;
        for (var i = 0; i < batch?.Commits.Count; i++)
        {
            var effects = batch.Commits[i].Where(effect => Touches(effect, keys)).ToList();
            if (effects.Exists(effect => effect.IsDelete || !onlyDeletions))
            {
                var parts = effects.GroupBy(static effect => (effect.IsDelete, effect.Bulk)).Select(static group => Describe([.. group]));
                yield return $"revision {batch.FirstRevision + i}  {RestorePoint.Format(record.Time)}  {string.Join("; ", parts)}";
            }
        }
    }

    private static bool Touches(Effect effect, KeyRange keys) =>
        effect.Bulk is { Within: var within }
            ? keys.Contains(within.Start) || within.Contains(keys.Start)
            : keys.Contains(effect.KeyValue.Key);

    // A large deletion records only its bounds, so its count may include keys outside the prefix.
    private static string Describe(List<Effect> effects) => effects switch
    {
        [{ Bulk: { Keys: null } bulk }, ..] => $"deleted {bulk.Count} keys of the lease {bulk.Lease:x}",
        [{ Bulk: { } bulk }, ..] => $"deleted {bulk.Count} keys from {KeyText.Quoted(bulk.Within.Start)} {(bulk.Within.ExclusiveEnd() is { } end ? $"up to {KeyText.Quoted(end)}" : "on")}",
        [var only] => $"{Verb(only)} {KeyText.Quoted(only.KeyValue.Key)}",
        _ => $"{Verb(effects[0])} {effects.Count} keys: " +
            $"{KeyText.Quoted(effects[0].KeyValue.Key)} ... {KeyText.Quoted(effects[^1].KeyValue.Key)}",
    };

    private static string Verb(Effect effect) => effect.IsDelete ? "deleted" : "put";
}
