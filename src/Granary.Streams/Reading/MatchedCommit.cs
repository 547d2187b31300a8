using Granary.Protos;

namespace Granary.Streams.Reading;

/// <summary>A commit's events in one key range. The live cursors of that range share them, and the forms derived from them.</summary>
internal sealed class MatchedCommit(Commit commit, List<Cursor> cursors)
{
    private List<Event>? _withoutPrevKv;

    public long Revision => commit.Revision;

    public string? TraceParent => commit.TraceParent;

    /// <summary>The live cursors of the range. When one leaves, the last one takes its slot.</summary>
    public List<Cursor> Cursors => cursors;

    public List<Event> Events { get; } = new(1);

    /// <summary>The events as an item of the range's stream, once a subscription has needed it.</summary>
    public StreamItem? Item { get; set; }

    /// <summary>Returns the events that a cursor receives. The list must not be modified.</summary>
    public List<Event> Select(EventSelection selection)
    {
        var events = Events;
        if (!selection.HasPrevKv)
        {
            _withoutPrevKv ??= Events.ConvertAll(EventWithoutPrevKv.Of);
            events = _withoutPrevKv;
        }

        var mayOmit = selection.OmitsPuts || selection.OmitsDeletes || selection.OmitsReservedKeys;
        return mayOmit ? Filter(events, selection) : events;
    }

    private static List<Event> Filter(List<Event> events, EventSelection selection) =>
        events.FindAll(change => selection.Includes(change.Kv.Key, change.Type == Event.Types.EventType.Delete));
}
