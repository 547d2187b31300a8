using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Moving.Phases;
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
    private bool _isOldTableStarted;

    private GranaryReminderTable Own => field ??= ActivatorUtilities.CreateInstance<GranaryReminderTable>(services);

    /// <summary>Returns the old provider's reminders.</summary>
    public async Task<IList<ReminderEntry>> ReadOld(CancellationToken cancellationToken)
    {
        // Orleans starts the table that the silo uses.
        if (old.Reminders is { } table && !_isOldTableStarted && table != services.GetService<IReminderTable>())
        {
            await table.StartAsync(cancellationToken);
            _isOldTableStarted = true;
        }

        return old.Reminders is null ? [] : await ReadAll(old.Reminders, cancellationToken);
    }

    /// <summary>Does nothing after the first complete copy. Several silos may run it concurrently.</summary>
    /// <param name="known">The result of <see cref="ReadOld"/>, if this start has called it.</param>
    /// <param name="cancellationToken">A token that cancels the copy.</param>
    public async Task CopyIn(IList<ReminderEntry>? known, CancellationToken cancellationToken)
    {
        if (old.Reminders is null || await AreCopiedIn(cancellationToken))
        {
            return;
        }

        // A faster silo may be serving by now, and its grains may have removed a reminder.
        var whileIncomplete = When.IsMissing(keys.RemindersCopied);
        var reminders = known ?? await ReadOld(cancellationToken);
        await new BulkCopy("Copying batches of reminders to Granary", logger).Run(
            reminders.DistinctBy(IdOf).Chunk(StoreWrite.MaxOperations).ToAsyncEnumerable(),
            (batch, token) => Own.UpsertRows(batch, whileIncomplete, token),
            cancellationToken);
        await client.PutAsync(keys.RemindersCopied, $"{reminders.Count}", cancellationToken: cancellationToken);
    }

    public Task Stop(CancellationToken cancellationToken) =>
        _isOldTableStarted ? old.Reminders!.StopAsync(cancellationToken) : Task.CompletedTask;

    /// <summary>The old table is the silo's by now, so Orleans has started it.</summary>
    /// <param name="present">The result of <see cref="ReadOld"/>, if this start has called it.</param>
    /// <param name="cancellationToken">A token that cancels the copy.</param>
    public async Task CopyBack(IList<ReminderEntry>? present, CancellationToken cancellationToken)
    {
        if (old.Reminders is not { } table)
        {
            return;
        }

        var reminders = await ReadAll(Own, cancellationToken);
        present ??= await ReadOld(cancellationToken);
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
