using Granary.Client;
using Granary.Orleans.Reminders;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Moving;

/// <summary>Copies all reminders between the old table and Granary's, while no silo serves them.</summary>
internal sealed class ReminderCopy(
    OldProviders old, IGranaryClient client, MoveKeys keys, IServiceProvider services, ILogger<ReminderCopy> logger)
{
    private GranaryReminderTable Own => field ??= ActivatorUtilities.CreateInstance<GranaryReminderTable>(services);

    /// <summary>Does nothing after the first complete copy. Several silos may run it concurrently.</summary>
    public async Task CopyIn(CancellationToken cancellationToken)
    {
        if (old.Reminders is not { } table || await AreCopiedIn(cancellationToken))
        {
            return;
        }

        await table.StartAsync(cancellationToken);
        var reminders = await ReadAll(table, cancellationToken);
        await table.StopAsync(cancellationToken);

        // A faster silo may be serving by now, and its grains may have removed a reminder.
        Condition[] whileIncomplete = [When.IsMissing(keys.RemindersCopied)];
        await new BulkCopy("Copying the reminders to Granary", logger).Run(
            reminders.ToAsyncEnumerable(),
            async (reminder, token) => await Own.UpsertRow(reminder, whileIncomplete, token) is not null,
            cancellationToken);
        await client.PutAsync(keys.RemindersCopied, $"{reminders.Count}", cancellationToken: cancellationToken);
    }

    /// <summary>The old table is the silo's by now, so Orleans has started it.</summary>
    public async Task CopyBack(CancellationToken cancellationToken)
    {
        if (old.Reminders is not { } table)
        {
            return;
        }

        var reminders = await ReadAll(Own, cancellationToken);
        var present = await ReadAll(table, cancellationToken);
        if (await AreCopiedIn(cancellationToken))
        {
            var removed = present.ExceptBy(reminders.Select(IdOf), IdOf);
            await new BulkCopy("Removing reminders from the old provider", logger).Run(
                removed.ToAsyncEnumerable(),
                (reminder, token) => table.RemoveRow(reminder.GrainId, reminder.ReminderName, reminder.ETag!, token),
                cancellationToken);
        }

        var copies = present.ToLookup(IdOf);
        var changed = reminders.Where(reminder => !copies[IdOf(reminder)].Any(copy => AreEqual(reminder, copy))).ToAsyncEnumerable();
        await new BulkCopy("Copying the reminders to the old provider", logger).Run(changed, Upsert, cancellationToken);

        async Task<bool> Upsert(ReminderEntry reminder, CancellationToken token)
        {
            reminder.ETag = null;
            _ = await table.UpsertRow(reminder, token) ?? throw new ReminderException("The old provider has refused it. Try again.");
            return true;
        }
    }

    private static (GrainId, string) IdOf(ReminderEntry reminder) => (reminder.GrainId, reminder.ReminderName);

    // Databases round the time.
    private static bool AreEqual(ReminderEntry one, ReminderEntry other) =>
        one.Period == other.Period && (one.StartAt - other.StartAt).Duration() < TimeSpan.FromMilliseconds(1);

    private static async Task<IList<ReminderEntry>> ReadAll(IReminderTable table, CancellationToken cancellationToken)
    {
        // A range that ends at its start is the whole ring.
        var reminders = (await table.ReadRows(0, 0, cancellationToken)).Reminders;

        // ADO.NET returns UTC without saying so.
        foreach (var reminder in reminders.Where(static reminder => reminder.StartAt.Kind == DateTimeKind.Unspecified))
        {
            reminder.StartAt = DateTime.SpecifyKind(reminder.StartAt, DateTimeKind.Utc);
        }

        return reminders;
    }

    private async Task<bool> AreCopiedIn(CancellationToken cancellationToken) =>
        await client.GetAsync(keys.RemindersCopied, cancellationToken) is not null;
}
