using System.CommandLine;
using Granary.Backup.Restoring;
using Granary.Mvcc.Keys;
using Granary.Server.Commands;

namespace Granary.Server.Backups;

/// <summary><c>granary backup recover</c>: writes one prefix, as it was at a point of a backup, into a running store.</summary>
internal static class BackupRecoverCommand
{
    private const int ShownChanges = 20;
    private const string Caveat = "Recovering an earlier point also undoes every good write after it, unless you add --missing-only";

    public static Command Create()
    {
        var prefix = new Option<string>("--prefix") { Description = @"The keys to recover; """" for all. \xNN stands for any byte.", HelpName = "PREFIX", Required = true };
        var yes = new Option<bool>("--yes") { Description = "Make the changes. Without it, they are only printed." };
        var missingOnly = new Option<bool>("--missing-only") { Description = "Only create the keys that no longer exist. Changed and newer keys stay as they are." };
        var all = new Option<bool>("--show-all") { Description = $"Print every change, instead of the first {ShownChanges}." };
        var work = new Option<string>("--work-dir") { Description = "Where the whole backup is restored temporarily. [default: TMPDIR, or /tmp]", HelpName = "DIR" };
        var command = new Command("recover", "Make the keys with a prefix in a running store what they were at a revision or a time, as new revisions.") { prefix, yes, missingOnly, all, work };
        var (backup, point, servers) = (new BackupArguments(), new PointArguments(), new ServerArguments());
        point.AddTo(command);
        backup.AddTo(command);
        servers.AddTo(command);
        command.SetAction((parsed, cancellationToken) => CommandErrors.Run(async () =>
        {
            var target = point.Read(parsed);
            if (target is { Revision: null, Time: null })
            {
                throw UsageErrors.Exception("pass --to-revision or --to-time; `granary backup changes` finds the revision of a write");
            }

            var keys = KeyRange.OfPrefix(KeyText.Unescape(parsed.GetValue(prefix)!));
            using var reader = backup.Open(parsed);
            using var copy = new RestoredCopy(parsed.GetValue(work) ?? Path.GetTempPath());
            var isFilled = false;
            return await servers.Run(parsed, async server =>
            {
                // A wrong endpoint or password is reported before the long restore.
                var start = await PrefixRecovery.HeaderOf(server, keys, cancellationToken);
                if (!isFilled)
                {
                    var history = await new PendingUpload(server, start.Revision, target).Wait(
                        termId => backup.Select(parsed, reader, (start.ClusterId, termId), cancellationToken), cancellationToken);
                    await copy.Fill(new BackupRestore(reader, history, target) { OtherPointCaveat = Caveat }, cancellationToken);
                    isFilled = true;
                }

                var recovery = new PrefixRecovery(server, copy.Replica, keys, start.Revision) { MissingOnly = parsed.GetValue(missingOnly) };
                return await Run(recovery, parsed.GetValue(yes) ? new GuardedWriter(server) : null, parsed.GetValue(all) ? long.MaxValue : ShownChanges, cancellationToken);
            });
        }, cancellationToken));
        return command;
    }

    private static async Task<int> Run(PrefixRecovery recovery, GuardedWriter? writer, long shown, CancellationToken cancellationToken)
    {
        var counts = new Dictionary<RecoveryAction, long>();
        var total = 0L;
        try
        {
            await foreach (var change in recovery.Changes(cancellationToken))
            {
                counts[change.Action] = counts.GetValueOrDefault(change.Action) + 1;
                if (total++ < shown)
                {
                    Console.WriteLine($"{change.Action.ToString().ToLowerInvariant(),-6} {Reports.Key(change.Key)}");
                }

                await (writer?.Add(change, cancellationToken) ?? Task.CompletedTask);
            }

            await (writer?.Flush(cancellationToken) ?? Task.CompletedTask);
        }
        catch (Exception) when (writer is { HasSent: true })
        {
            Console.Error.WriteLine("granary: some of the changes may have been made; run the same command again to make the rest");
            throw;
        }

        if (total > shown)
        {
            Console.WriteLine($"... and {total - shown} more; --show-all prints them");
        }

        return Summarize(counts, writer);
    }

    private static int Summarize(Dictionary<RecoveryAction, long> counts, GuardedWriter? writer)
    {
        var (created, updated, deleted) = (counts.GetValueOrDefault(RecoveryAction.Create), counts.GetValueOrDefault(RecoveryAction.Update), counts.GetValueOrDefault(RecoveryAction.Delete));
        if (counts.TryGetValue(RecoveryAction.Skip, out var skipped))
        {
            Console.WriteLine($"Skipped, because their leases no longer exist: {skipped}.");
        }

        Console.WriteLine(
            created + updated + deleted == 0 ? "There is nothing to change."
            : writer is null ? $"Keys to create: {created}, to update: {updated}, to delete: {deleted}. Nothing was changed; add --yes to make these changes."
            : $"Keys created: {created}, updated: {updated}, deleted: {deleted}.");
        var conflicts = counts.GetValueOrDefault(RecoveryAction.Keep) + (writer?.Conflicts ?? 0);
        if (writer is null || conflicts == 0)
        {
            return 0;
        }

        Console.Error.WriteLine($"granary: {conflicts} keys changed during the recovery and were left alone; run the command again to see them");
        return 1;
    }
}
