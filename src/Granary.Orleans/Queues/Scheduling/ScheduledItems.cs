using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Due;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Scheduling;

/// <summary>A provider's items that are not due yet. It is thread-safe.</summary>
/// <remarks>
/// An item is the value of a key with its stream and its ID, so a txn can replace or cancel it without a condition. A second, empty key
/// has its time. That one is only a hint: an item moves to its queue if its own time agrees, in a txn that is conditional on it.
/// </remarks>
internal sealed class ScheduledItems(QueueServices services, string serviceId) : IDueKeys
{
    // Each takes two operations, and their entry one.
    private const int MaxItemsOfEntry = (StoreWrite.MaxOperations - 1) / 2;
    private const char TimeEnd = '!';

    private readonly string _items = $"orleans/{Uri.EscapeDataString(serviceId)}/due/items/{Uri.EscapeDataString(services.Name)}/";
    private readonly StoreBatcher _batcher = StoreBatcher.Of(services.Client);

    public string Description => $"scheduled items of '{services.Name}'";

    public Bytes Prefix { get; } = $"orleans/{Uri.EscapeDataString(serviceId)}/due/times/{Uri.EscapeDataString(services.Name)}/";

    /// <param name="stream">The item's stream.</param>
    /// <param name="message">The item, or null for a cancellation.</param>
    /// <param name="due">Its time and ID.</param>
    public ScheduleChange ChangeOf(StreamId stream, StoredMessage? message, DueTime due)
    {
        // No escaped ID has this character.
        var id = due.Id is null ? $"@{Guid.NewGuid():N}" : Uri.EscapeDataString(due.Id);
        var entry = message is null ? null : new StoredEntry(stream, [message]) { DueAt = due.Time };
        return new ScheduleChange($"{_items}{QueueKeys.NameOf(stream)}/{id}", entry, MayReplace: due.Id is not null);
    }

    /// <summary>Returns the write of a change. Its first operation is the one on the item.</summary>
    public async Task<StoreWrite> Prepare(ScheduleChange change, CancellationToken cancellationToken)
    {
        var replaced = change.MayReplace ? Decode(await _batcher.Get(change.Key, cancellationToken))?.DueAt : null;
        var value = change.Entry is null ? [] : services.Serializer.SerializeToArray(change.Entry);
        List<Operation> operations = change.Entry?.DueAt is { } dueAt
            ? [Op.Put(change.Key, value), Op.Put(TimeKey(change.Key, dueAt), default)]
            : [Op.Delete(change.Key)];
        if (replaced is { } earlier && earlier != change.Entry?.DueAt)
        {
            operations.Add(Op.Delete(TimeKey(change.Key, earlier)));
        }

        return new StoreWrite(change.Key, value.Length + (4 * change.Key.Length), [.. operations]) { Claims = [change.Key] };
    }

    public Task Take(IReadOnlyList<Bytes> keys, CancellationToken cancellationToken)
    {
        // The item's key starts with the name of its stream.
        var streams = keys.Select(key => (Time: key, Item: ItemKey(key))).GroupBy(one => one.Item[_items.Length..].Split('/')[0]);
        return DueWork.ForEach(streams, async stream =>
        {
            for (var rest = stream.ToArray(); rest.Length > 0;)
            {
                rest = rest[await TryMove(rest[..Math.Min(rest.Length, MaxItemsOfEntry)], cancellationToken)..];
            }
        });
    }

    // Returns how many of the first keys are gone. None is if a replacement, a cancellation or another silo has come in between.
    private async Task<int> TryMove((Bytes Time, string Item)[] due, CancellationToken cancellationToken)
    {
        var stored = await Task.WhenAll(due.Select(one => _batcher.Get(one.Item, cancellationToken)));
        var write = new StoreWrite(due[0].Time, ValueBytes: 0);
        List<StoredEntry> moved = [];
        var bytes = 0;
        var count = 0;
        for (; count < due.Length; count++)
        {
            bytes += stored[count]?.Value.Length ?? 0;
            if (count > 0 && bytes > QueueWriter.MaxEntryBytes)
            {
                break;
            }

            var (time, key) = due[count];
            var entry = Decode(stored[count]);
            var isDue = entry?.DueAt is { } dueAt && TimeKey(key, dueAt) == time;
            var deletion = new StoreWrite(time, ValueBytes: 0, isDue ? [Op.Delete(time), Op.Delete(key)] : [Op.Delete(time)]);
            write = write.With(deletion with { If = [When.ModRevision(key) == (stored[count]?.ModRevision ?? 0)], Claims = [key] });
            if (isDue)
            {
                moved.Add(entry!);
            }
        }

        if (moved is [{ Stream: var stream }, ..])
        {
            write = write.With(await services.WriterOf(stream).PrepareDue(stream, [.. moved.SelectMany(static one => one.Messages)]));
        }

        return (await services.Write(write, cancellationToken)).HasSucceeded ? count : 0;
    }

    private StoredEntry? Decode(KeyValue? stored) =>
        stored is null ? null : services.Serializer.Deserialize<StoredEntry>(stored.Value.Span);

    private Bytes TimeKey(string item, DateTimeOffset time) => $"{Prefix}{TimeText.Of(time.UtcDateTime)}{TimeEnd}{item[_items.Length..]}";

    private string ItemKey(Bytes time) => _items + time.ToString()[Prefix.Length..].Split(TimeEnd, 2)[^1];
}

/// <param name="Key">The item's key.</param>
/// <param name="Entry">The item, or null for a cancellation.</param>
/// <param name="MayReplace">Whether the producer has chosen the ID.</param>
[GenerateSerializer, Alias("Granary.ScheduleChange")]
internal sealed record ScheduleChange(
    [property: Id(0)] string Key, [property: Id(1)] StoredEntry? Entry, [property: Id(2)] bool MayReplace);

/// <param name="Time">Null for a cancellation.</param>
/// <param name="Id">Identifies the item among those of its stream.</param>
internal sealed record DueTime(DateTimeOffset? Time, string? Id)
{
    private const int MaxIdLength = 256;

    public static DueTime At(DateTimeOffset time, string? id) => new(time, id is null ? null : Checked(id));

    public static DueTime Never(string id) => new(Time: null, Checked(id));

    private static string Checked(string id)
    {
        ArgumentException.ThrowIfNullOrEmpty(id);
        if (Uri.UnescapeDataString(Uri.EscapeDataString(id)) != id)
        {
            throw new ArgumentException("The ID of a scheduled item has an unpaired surrogate. Use valid text.", nameof(id));
        }

        return id.Length <= MaxIdLength ? id : throw new ArgumentException(
            $"The ID of a scheduled item may have {MaxIdLength} characters, but this one has {id.Length}.", nameof(id));
    }
}
