using System.Globalization;
using System.Text.Json;
using Granary.Client;
using Granary.Orleans.Batching;
using Microsoft.Extensions.Options;
using Orleans;
using Orleans.Configuration;
using Orleans.Runtime;

namespace Granary.Orleans.Reminders;

/// <summary>
/// Orleans' reminder table. Keys are ordered by grain hash, because each silo reads a range of hashes. An ETag is a mod revision.
/// </summary>
internal sealed class GranaryReminderTable(IGranaryClient client, IOptions<ClusterOptions> cluster, StoreFaultLog faults) : IReminderTable
{
    private readonly StoreBatcher _batcher = StoreBatcher.Of(client);
    private readonly string _prefix = OrleansKeys.Reminders(cluster.Value.ServiceId);

    public Task<ReminderTableData> ReadRows(GrainId grainId) => ReadRows(grainId, CancellationToken.None);

    public async Task<ReminderTableData> ReadRows(GrainId grainId, CancellationToken cancellationToken) =>
        new(await Read(KeyRange.Prefix(Prefix(grainId)), cancellationToken));

    public Task<ReminderTableData> ReadRows(uint begin, uint end) => ReadRows(begin, end, CancellationToken.None);

    // The range excludes begin and includes end. If end is not greater than begin, it wraps around.
    public async Task<ReminderTableData> ReadRows(uint begin, uint end, CancellationToken cancellationToken)
    {
        if (begin < end)
        {
            return new ReminderTableData(await Read(KeyRange.Between(After(begin), After(end)), cancellationToken));
        }

        var highest = begin == uint.MaxValue ? [] : await Read(KeyRange.Between(After(begin), After(uint.MaxValue)), cancellationToken);
        return new ReminderTableData(highest.Concat(await Read(KeyRange.Between(_prefix, After(end)), cancellationToken)));
    }

    public Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName) => ReadRow(grainId, reminderName, CancellationToken.None);

    public async Task<ReminderEntry?> ReadRow(GrainId grainId, string reminderName, CancellationToken cancellationToken) =>
        await _batcher.Get(Key(grainId, reminderName), cancellationToken) is { } pair ? Entry(pair) : null;

    public Task<string?> UpsertRow(ReminderEntry entry) => UpsertRow(entry, CancellationToken.None);

    public async Task<string?> UpsertRow(ReminderEntry entry, CancellationToken cancellationToken) =>
        ETags.Of((await faults.Observe(_batcher.Write(WriteOf(entry), cancellationToken))).Revision);

    /// <summary>Writes up to <see cref="StoreWrite.MaxOperations"/> reminders. Returns false if the guard does not hold.</summary>
    public async Task<bool> UpsertRows(ReminderEntry[] entries, Condition guard, CancellationToken cancellationToken)
    {
        var writes = Array.ConvertAll(entries, WriteOf);
        var all = new StoreWrite(writes[0].Key, writes.Sum(static one => one.ValueBytes), [.. writes.Select(static one => one.Then[0])]);
        return (await faults.Observe(_batcher.Write(all with { If = [guard] }, cancellationToken))).HasSucceeded;
    }

    public Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag) => RemoveRow(grainId, reminderName, eTag, CancellationToken.None);

    public async Task<bool> RemoveRow(GrainId grainId, string reminderName, string eTag, CancellationToken cancellationToken)
    {
        // An ETag that this table did not issue matches no reminder.
        if (!long.TryParse(eTag, NumberStyles.None, CultureInfo.InvariantCulture, out var revision) || revision == 0)
        {
            return false;
        }

        var key = Key(grainId, reminderName);
        var removal = new StoreWrite(key, ValueBytes: 0, Op.Delete(key)) { If = [When.ModRevision(key) == revision] };
        var removed = await _batcher.Write(removal, cancellationToken);
        return removed.HasSucceeded;
    }

    public Task TestOnlyClearTable() => TestOnlyClearTable(CancellationToken.None);

    public Task TestOnlyClearTable(CancellationToken cancellationToken) => client.DeleteAsync(KeyRange.Prefix(_prefix), cancellationToken: cancellationToken);

    private async Task<List<ReminderEntry>> Read(KeyRange keys, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                List<ReminderEntry> entries = [];
                await foreach (var pair in client.EnumerateAsync(keys, cancellationToken: cancellationToken))
                {
                    entries.Add(Entry(pair));
                }

                return entries;
            }
            catch (CompactedException)
            {
                // The revision was compacted between two pages; retry at a later one.
            }
        }
    }

    private StoreWrite WriteOf(ReminderEntry entry) =>
        StoreWrite.Put(Key(entry.GrainId, entry.ReminderName), JsonSerializer.SerializeToUtf8Bytes(new Row(entry.StartAt, entry.Period)));

    private ReminderEntry Entry(KeyValue pair)
    {
        var row = JsonSerializer.Deserialize<Row>(pair.Value.Span)!;
        return pair.Key.ToString()[_prefix.Length..].Split('/') is [_, var grain, var name]
            ? new ReminderEntry
            {
                GrainId = GrainId.Parse(Uri.UnescapeDataString(grain), CultureInfo.InvariantCulture),
                ReminderName = Uri.UnescapeDataString(name),
                StartAt = row.StartAt,
                Period = row.Period,
                ETag = ETags.Of(pair.ModRevision),
            }
            : throw new FormatException($"The key {pair.Key} is not a valid reminder key.");
    }

    private string Key(GrainId grain, string name) => Prefix(grain) + Uri.EscapeDataString(name);

    private string Prefix(GrainId grain) => $"{_prefix}{Hash(grain.GetUniformHashCode())}/{Uri.EscapeDataString(grain.ToString())}/";

    // Sorts after all keys with this hash: they continue with '/', and '0' is the next character.
    private string After(uint hash) => $"{_prefix}{Hash(hash)}0";

    private static string Hash(uint hash) => hash.ToString("x8", CultureInfo.InvariantCulture);

    /// <summary>A reminder, stored as readable JSON.</summary>
    private sealed record Row(DateTime StartAt, TimeSpan Period);
}
