using System.Diagnostics;
using Granary.Orleans.Batching;
using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Scheduling;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Activations;

/// <summary>The items in an outbox, within what one txn can store.</summary>
internal sealed class StagedItems
{
    // With a full state and its index entries, a write then stays within the servers' default limits.
    private const int MaxStreams = 20;
    private const int MaxScheduled = 20;
    private const int MaxBytes = 256 << 10;
    private const int BytesPerItem = 64;

    private readonly List<StagedItem> _items = [];
    private readonly HashSet<(QueueServices, StreamId)> _streams = [];
    private readonly HashSet<string> _scheduled = [];

    // The states that were read again while an item was here that no write had tried to store.
    private readonly List<(string StateKey, StagedItem Item)> _undone = [];
    private int _bytes;

    public IReadOnlyList<StagedItem> All => _items;

    /// <summary>The used share of the nearest limit.</summary>
    public double Fullness =>
        Math.Max((double)_bytes / MaxBytes, Math.Max((double)_streams.Count / MaxStreams, (double)_scheduled.Count / MaxScheduled));

    /// <summary>Returns the write of some items when their streams have room, and what must follow it.</summary>
    public static async Task<ScheduleWrite> Prepare(List<StagedItem> items, CancellationToken cancellationToken)
    {
        var entries = Task.WhenAll(items.Where(static item => item.Change is null).GroupBy(static item => (item.Queues, item.Stream))
            .Select(stream => stream.Key.Queues.WriterOf(stream.Key.Stream)
                .Prepare(stream.Key.Stream, [.. stream.Select(static item => item.Message!)], cancellationToken)));

        // The last change of an ID wins.
        var changes = Task.WhenAll(items.Index().Where(static one => one.Item.Change is not null).Reverse()
            .DistinctBy(static one => one.Item.Change!.Key)
            .Select(one => one.Item.Queues.Scheduled.Prepare(one.Item.Change!, one.Index, cancellationToken)));
        await Task.WhenAll(entries, changes);
        var scheduled = await changes;
        var write = StoreWrite.Combine([.. await entries, .. scheduled.Select(static change => change.Write)])!;
        return new ScheduleWrite(write, revision => Task.WhenAll(scheduled.Select(change => change.Complete(revision))));
    }

    /// <summary>A state has lost its unsaved changes. Its items go with them, and any item that has no state yet may be one.</summary>
    public void OnRead(string stateKey)
    {
        Remove(item => item.StateKey == stateKey, failure: "The state was read again.");
        _undone.RemoveAll(one => one.StateKey == stateKey);
        _undone.AddRange(_items.Where(static item => item.StateKey is null).Select(item => (stateKey, item)));
    }

    /// <summary>Whether a write of a state would store such an item.</summary>
    public bool IsUndone(string stateKey) => _undone.Exists(one => one.StateKey == stateKey && one.Item.StateKey is null);

    /// <summary>Returns the items that a write of a state stores. They belong to that state from now on.</summary>
    public List<StagedItem> Claim(string stateKey)
    {
        _items.ForEach(item => item.StateKey ??= stateKey);
        return _items.FindAll(item => item.StateKey == stateKey);
    }

    /// <summary>Returns the error if the item exceeds a limit, and otherwise null.</summary>
    public InvalidOperationException? TryAdd(StagedItem item)
    {
        _items.Add(item);
        Count(item);
        if (Fullness <= 1)
        {
            return null;
        }

        Remove(one => one == item, failure: "The outbox is full.");
        return new InvalidOperationException(
            $"One write can publish {MaxBytes} bytes to {MaxStreams} streams, and schedule or cancel {MaxScheduled} items. The item for " +
            $"{item.Stream} exceeds that. Write the state first, or publish a reference to the data.");
    }

    /// <param name="isRemoved">Selects the items.</param>
    /// <param name="failure">Why they are not published, or null if they are.</param>
    public void Remove(Predicate<StagedItem> isRemoved, string? failure)
    {
        // Ending a span makes its parent the current one.
        var current = Activity.Current;
        foreach (var item in _items.FindAll(isRemoved))
        {
            item.Span?.SetStatus(failure is null ? ActivityStatusCode.Unset : ActivityStatusCode.Error, failure).Dispose();
        }

        Activity.Current = current is { IsStopped: false } ? current : null;
        _items.RemoveAll(isRemoved);
        _undone.RemoveAll(one => isRemoved(one.Item));
        _streams.Clear();
        _scheduled.Clear();
        _bytes = 0;
        _items.ForEach(Count);
    }

    private void Count(StagedItem item)
    {
        _bytes += (item.Message?.Bytes ?? 0) + BytesPerItem;
        if (item.Change is { } change)
        {
            _scheduled.Add(change.Key);
        }
        else
        {
            _streams.Add((item.Queues, item.Stream));
        }
    }
}

/// <summary>An item in an outbox, or the cancellation of a scheduled one. It is a wire format between releases.</summary>
[GenerateSerializer, Alias("Granary.StagedItem")]
internal sealed class StagedItem(string provider, StreamId stream, StoredMessage? message, ScheduleChange? change)
{
    [Id(0)]
    public string Provider { get; } = provider;

    [Id(1)]
    public StreamId Stream { get; } = stream;

    /// <summary>Null for a cancellation.</summary>
    [Id(2)]
    public StoredMessage? Message { get; } = message;

    /// <summary>Null for an item that is published immediately.</summary>
    [Id(3)]
    public ScheduleChange? Change { get; } = change;

    /// <summary>The state whose write has tried to store it; null before that.</summary>
    [Id(4)]
    public string? StateKey { get; set; }

    [field: NonSerialized]
    public required QueueServices Queues { get; set; }

    /// <summary>It lasts until the item is stored or discarded.</summary>
    [field: NonSerialized]
    public Activity? Span { get; init; }

    /// <summary>The call that has staged it, if any.</summary>
    [field: NonSerialized]
    public GrainCall? Call { get; set; }
}
