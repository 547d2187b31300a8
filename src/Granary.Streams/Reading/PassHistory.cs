using Granary.Protos;
using Granary.Storage.Replicas.Versions;
using Granary.Storage.Replicas.Views;

namespace Granary.Streams.Reading;

/// <summary>The history as one pass has seen it. While its view is held, it stays the same despite writes and compactions.</summary>
/// <param name="view">The view, of which each user holds its own reference.</param>
/// <param name="readable">The compacted revision, or an earlier one if the history after it is pinned.</param>
internal sealed class PassHistory(ReplicaView view, long readable)
{
    // The cursors of a pass read the same events at about the same time, and then share their large values.
    private readonly Detached?[] _recent = new Detached?[16];

    public ReplicaView View => view;

    public IEnumerable<StoredEvent> Changes(EventPosition from) =>
        readable < view.CompactedRevision ? view.Events(from, view.Revision) : view.WatchedEvents(from, view.Revision);

    public Event Read(in StoredEvent change, bool withPrevious) => view.ReadEvent(change, withPrevious, readable);

    /// <summary>Reads an event whose large values are <see cref="WeakValue"/>s. They can be used only while the view is held.</summary>
    public Event ReadDetached(StoredEvent change, bool withPrevious)
    {
        var identity = (change.Revision, change.Sub, withPrevious);
        ref var slot = ref _recent[(change.Revision + change.Sub) % _recent.Length];
        if (Volatile.Read(ref slot) is { } recent && recent.Identity == identity)
        {
            return recent.Event;
        }

        var read = Read(change, withPrevious);
        if (EventSize.Of(read) > WeakValue.MinBytes)
        {
            read.Kv = WeakValue.Detach(read.Kv, () => ReadAgain(change, withPrevious: false).Kv);
            read.PrevKv = WeakValue.Detach(read.PrevKv, () => ReadAgain(change, withPrevious: true).PrevKv);
            Volatile.Write(ref slot, new Detached(identity, read));
        }

        return read;
    }

    // The write of a canceled call may outlast that call's reference.
    private Event ReadAgain(in StoredEvent change, bool withPrevious)
    {
        using var held = view.Share();
        return Read(change, withPrevious);
    }

    private sealed record Detached((long Revision, int Sub, bool WithPrevious) Identity, Event Event);
}
