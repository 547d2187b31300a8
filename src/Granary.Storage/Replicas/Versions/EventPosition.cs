using Google.Protobuf;

namespace Granary.Storage.Replicas.Versions;

/// <summary>
/// The position at which to resume reading events. It can be inside a revision, which may have very many events.
/// </summary>
/// <param name="Revision">The revision.</param>
/// <param name="Sub">The sub-revision of the next event; 0 at the beginning of a revision.</param>
/// <param name="Before">The key of the event before that one; null at the beginning of a revision.</param>
public readonly record struct EventPosition(long Revision, int Sub = 0, ByteString? Before = null)
{
    public static EventPosition After(in StoredEvent @event) => new(@event.Revision, @event.Sub + 1, @event.ChangedKey);

    public bool IsBefore(EventPosition other) => Revision != other.Revision ? Revision < other.Revision : Sub < other.Sub;
}
