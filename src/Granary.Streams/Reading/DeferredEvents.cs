using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Replicas.Views;

namespace Granary.Streams.Reading;

/// <summary>The events of a <see cref="PassPart"/>, left in the store. It holds the pass's view until it is disposed of.</summary>
internal sealed class DeferredEvents(PassPart part) : IDisposable
{
    private const int BytesPerChunk = 64 << 10;
    private const int ChangesPerChunk = 8192;

    // These are copied, because the part may hold the events.
    private readonly PassHistory _history = part.History!;
    private readonly KeyRange _keys = part.Keys;
    private readonly EventSelection _selection = part.Selection;
    private readonly EventPosition _end = part.End;
    private ReplicaView? _held = part.History!.View.Share();

    public EventPosition Start { get; } = part.From;

    /// <summary>Reads some events, possibly none, and returns where to continue; null at the end. It may block on the disk.</summary>
    /// <param name="from">The start, or what the previous call has returned.</param>
    /// <param name="isDetached">Whether the events may be those of <see cref="PassHistory.ReadDetached"/>.</param>
    public (List<Event> Events, EventPosition? Next) Read(EventPosition from, bool isDetached)
    {
        using var held = _history.View.Share();
        List<Event> events = [];
        var bytes = 0L;
        var scanned = 0;
        foreach (var change in _history.Changes(from).TakeWhile(change => new EventPosition(change.Revision, change.Sub).IsBefore(_end)))
        {
            if (_keys.Contains(change.ChangedKey) && _selection.Includes(change.ChangedKey, change.IsDelete))
            {
                events.Add(isDetached ? _history.ReadDetached(change, _selection.HasPrevKv) : _history.Read(change, _selection.HasPrevKv));
                bytes += EventSize.Of(events[^1]);
            }

            if (bytes >= BytesPerChunk || ++scanned == ChangesPerChunk)
            {
                return (events, EventPosition.After(change));
            }
        }

        return (events, null);
    }

    public void Dispose() => Interlocked.Exchange(ref _held, null)?.Dispose();
}
