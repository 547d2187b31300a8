using System.Text;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Due;
using Granary.Orleans.Queues.Limits;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Scheduling;

/// <summary>A provider's items that are not due yet. It is thread-safe.</summary>
/// <remarks>
/// An item is the value of a key with its stream and its ID, so a txn can replace or cancel it without a condition. A second key has its
/// time. That one is only a hint: an item moves to its queue if its own time agrees, in a txn that is conditional on it. The revision and
/// the value of the time key order the items that have the same time.
/// </remarks>
internal sealed class ScheduledItems(QueueServices services, string serviceId) : IDueKeys
{
    private const char TimeEnd = '!';

    private static readonly RangeOptions FewItems = new() { Limit = 64, OmitsCount = true };

    private readonly string _items = $"{OrleansKeys.DueItems(serviceId)}{Uri.EscapeDataString(services.Name)}/";
    private readonly StoreBatcher _batcher = StoreBatcher.Of(services.Client);
    private DueStreams? _due;

    public string Description => $"scheduled items of '{services.Name}'";

    public Bytes Prefix { get; } = $"{OrleansKeys.DueTimes(serviceId)}{Uri.EscapeDataString(services.Name)}/";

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

    /// <summary>Returns the write of a change, once the limit allows it.</summary>
    /// <param name="change">The change.</param>
    /// <param name="position">Orders it among the changes of one write.</param>
    /// <param name="cancellationToken">A token that cancels the read of the item that it replaces.</param>
    public async Task<ScheduleWrite> Prepare(ScheduleChange change, int position, CancellationToken cancellationToken)
    {
        var replaced = change.MayReplace ? await _batcher.Get(change.Key, cancellationToken) : null;
        var value = change.Entry is null ? [] : services.Serializer.SerializeToArray(change.Entry);
        List<Operation> operations = [Op.Delete(change.Key)];
        if (change.Entry is { DueAt: { } dueAt } entry)
        {
            var time = TimeKey(change.Key, dueAt);
            var addedBytes = replaced is null ? ScheduleLimit.BytesOf(time, value.Length) : value.Length - replaced.Value.Length;
            await services.Limits.AdmitScheduled(addedBytes, entry.Messages[0].Depth);
            operations = [Op.Put(change.Key, value), Op.Put(time, new TimeValue(position, value.Length).Encode())];
        }

        if (Decode(replaced)?.DueAt is { } earlier && earlier != change.Entry?.DueAt)
        {
            operations.Add(Op.Delete(TimeKey(change.Key, earlier)));
        }

        var write = new StoreWrite(change.Key, value.Length + (4 * change.Key.Length), [.. operations]) { Claims = [change.Key] };
        return new ScheduleWrite(write, revision => change.MayReplace ? Complete(change.Key, replaced, revision) : Task.CompletedTask);
    }

    /// <summary>Returns the items of each stream together, with the streams in no order.</summary>
    public IAsyncEnumerable<(KeyValue Stored, StoredEntry Entry)> ReadAll(CancellationToken cancellationToken) =>
        services.Client.ReadCurrent(KeyRange.Prefix(_items), cancellationToken).Select(stored => (stored, Decode(stored)!));

    /// <summary>Deletes an item unless it has been replaced.</summary>
    public Task Delete(KeyValue stored, StoredEntry entry, CancellationToken cancellationToken)
    {
        var time = TimeKey(stored.Key.ToString(), entry.DueAt!.Value);
        var deletion = new StoreWrite(stored.Key, ValueBytes: 0, Op.Delete(stored.Key), Op.Delete(time)) { Claims = [stored.Key] };
        return services.Write(deletion with { If = [When.ModRevision(stored.Key) == stored.ModRevision] }, cancellationToken);
    }

    public Bytes GroupOf(Bytes key) => key.Memory[..Math.Max(Prefix.Length, key.Span.LastIndexOf((byte)'/'))];

    public Task Take(IReadOnlyList<KeyValue> keys, CancellationToken cancellationToken)
    {
        var streams = LazyInitializer.EnsureInitialized(ref _due, () => new DueStreams(TryMove, Description, services.Logger));
        streams.Add([.. keys.Select(ItemOf)], cancellationToken);
        return Task.CompletedTask;

        DueItem ItemOf(KeyValue time) => new(
            time.Key, StreamOf(time.Key), TimeText.Parse(Prefix, time.Key), time.ModRevision, TimeValue.Parse(time.Value).Position);
    }

    public Task TakeAhead(IReadOnlyList<KeyValue> keys, CancellationToken cancellationToken)
    {
        return DueWork.ForEach(keys.GroupBy(key => StreamOf(key.Key)), TakeIfFirst);

        // The stream's own items show whether an earlier one is among the keys that have not been read.
        async Task TakeIfFirst(IGrouping<string, KeyValue> stream)
        {
            var items = await services.Client.RangeAsync(KeyRange.Prefix($"{_items}{stream.Key}/"), FewItems, cancellationToken);
            var known = stream.Select(static time => time.Key).ToHashSet();
            var latest = known.Max(time => TimeText.Parse(Prefix, time));
            if (!items.HasMore && !items.KeyValues.Any(IsMissed))
            {
                await Take([.. stream], cancellationToken);
            }

            bool IsMissed(KeyValue item) =>
                Decode(item)?.DueAt is { } dueAt && dueAt.UtcDateTime <= latest && !known.Contains(TimeKey(item.Key.ToString(), dueAt));
        }
    }

    // A concurrent change may have come between the read and the write, which then has left that change's time key. A condition would
    // prevent that too, but the writes of all grains that share an ID would then have to be repeated until each came first.
    private async Task Complete(string key, KeyValue? read, long revision)
    {
        try
        {
            var before = Op.Range(key, new RangeOptions { Revision = revision - 1 });
            var found = await _batcher.Txn(new StoreWrite(key, ValueBytes: 0, before), CancellationToken.None);
            if (found.Results[0].Range!.KeyValues is [var replaced] && replaced.ModRevision != read?.ModRevision
                && Decode(replaced)?.DueAt is { } dueAt)
            {
                var time = TimeKey(key, dueAt);
                var isLeft = When.ModRevision(time) == replaced.ModRevision;
                await _batcher.Write(new StoreWrite(time, ValueBytes: 0, Op.Delete(time)) { If = [isLeft] }, CancellationToken.None);
            }
        }
        catch (GranaryException)
        {
            // The change is stored, so it must not fail. Such a key is deleted at its time.
        }
    }

    // Returns how many of the first keys are gone. None is if a replacement, a cancellation or another silo has come in between.
    private async Task<int> TryMove(DueItem[] items, CancellationToken cancellationToken)
    {
        var due = Array.ConvertAll(items, item => (Time: item.TimeKey, Item: _items + ItemName(item.TimeKey)));
        var stored = await _batcher.Get(Array.ConvertAll(due, static one => (Bytes)one.Item), cancellationToken);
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

    private string ItemName(Bytes time) => Encoding.UTF8.GetString(NameIn(time));

    // The item's name starts with that of its stream.
    private string StreamOf(Bytes time)
    {
        var name = NameIn(time);
        return Encoding.UTF8.GetString(name.IndexOf((byte)'/') is >= 0 and var end ? name[..end] : name);
    }

    private ReadOnlySpan<byte> NameIn(Bytes time)
    {
        var rest = time.Span[Prefix.Length..];
        return rest[(rest.IndexOf((byte)TimeEnd) + 1)..];
    }
}

/// <param name="Write">Its first operation is the one on the item.</param>
/// <param name="Complete">Must be called with the revision of the txn that has stored it. It does not fail if the store does.</param>
internal sealed record ScheduleWrite(StoreWrite Write, Func<long, Task> Complete);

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
