using Granary.Mvcc.Keys;
using Granary.Storage.Replicas.Versions;

namespace Granary.Streams.Reading;

/// <summary>A subscription's cursor, with the items that are not acknowledged yet. The fan-out's lock guards it.</summary>
internal sealed class CursorBuffer(KeyRange keys, long from) : Cursor(keys, SelectionOf(keys), from)
{
    // The buffer exceeds this by at most one live commit or one pass.
    private const int MaxBytes = 256 << 10;

    // A batch occupies a grain that is not reentrant until all its items are handled.
    private const int MaxBatchItems = 64;

    private readonly Queue<StreamItem> _items = new();
    private TaskCompletionSource? _reader;

    // The latest part of the revision that the scan is in. It is withheld until it is known whether another part follows.
    private StreamItem? _withheld;

    /// <summary>The position after the last acknowledged item, or the start.</summary>
    public ItemPosition Acknowledged { get; private set; } = new(from);

    public long SizeBytes { get; private set; }

    public bool IsFull => SizeBytes >= MaxBytes;

    /// <summary>The revision of the first item, or null if there is none.</summary>
    public long? FirstRevision => _items.TryPeek(out var first) ? first.Revision : null;

    /// <summary>Completes when the next item is added.</summary>
    public Task Added => (_reader ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public StreamBatch? Peek() => _items.Count > 0 ? new StreamBatch(Acknowledged, [.. _items.Take(MaxBatchItems)]) : null;

    public void Remove(StreamBatch batch)
    {
        for (var i = 0; i < batch.Items.Length; i++)
        {
            SizeBytes -= _items.Dequeue().SizeBytes;
        }

        Acknowledged = batch.Next;
    }

    public void Add(StreamItem item)
    {
        _items.Enqueue(item);
        SizeBytes += item.SizeBytes;
        _reader?.SetResult();
        _reader = null;
    }

    /// <summary>Adds the items that a pass has found between <see cref="Cursor.Position"/> and its end.</summary>
    public void AddPass(List<StreamItem> items, EventPosition end)
    {
        if (_withheld is { } part)
        {
            if (items.Count > 0 && items[0].Revision == part.Revision)
            {
                _withheld = null;
                Add(part with { Next = new ItemPosition(part.Revision, Position.Sub), Commit = part.Commit! with { HasMore = true } });
            }
            else if (end.Revision > part.Revision)
            {
                _withheld = null;
                Add(part);
            }
        }

        foreach (var item in items)
        {
            if (item.Revision == end.Revision)
            {
                _withheld = item;
            }
            else
            {
                Add(item);
            }
        }
    }

    private static EventSelection SelectionOf(KeyRange keys) =>
        new() { HasPrevKv = true, MaySplitRevision = true, OmitsReservedKeys = ReservedKeys.Default.AreHiddenFrom(keys) };
}
