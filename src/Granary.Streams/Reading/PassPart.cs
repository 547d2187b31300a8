using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas.Versions;

namespace Granary.Streams.Reading;

/// <summary>What a <see cref="CatchUpPass"/> has read for the cursors that have the same keys, selection and position.</summary>
internal sealed class PassPart(KeyRange keys, EventSelection selection, EventPosition from)
{
    public KeyRange Keys => keys;

    public EventSelection Selection => selection;

    public EventPosition From { get; } = from;

    /// <summary>The position at which the cursors continue. It equals <see cref="From"/> if the pass has not reached them.</summary>
    public EventPosition End { get; private set; } = from;

    public List<Event> Events { get; } = [];

    /// <summary>The sum of the events' <see cref="EventSize"/>.</summary>
    public long SizeBytes { get; private set; }

    /// <summary>The number of revisions among the events.</summary>
    public int Revisions { get; private set; }

    /// <summary>The revision of the last event, or 0.</summary>
    public long LastRevision { get; private set; }

    /// <summary>Whether the history at <see cref="From"/> is no longer available, so that nothing was read.</summary>
    public bool IsCompacted { get; set; }

    /// <summary>Whether <see cref="Events"/> has only the first of the events, because a revision was too large to hold.</summary>
    public bool IsTruncated { get; private set; }

    /// <summary>From where the events can be read again, until the pass has ended.</summary>
    public PassHistory? History { get; set; }

    /// <summary>Whether the part accepts no more events.</summary>
    public bool IsComplete { get; private set; }

    /// <summary>The store's revision, if the part extends to it.</summary>
    public long? StoreRevision { get; private set; }

    /// <summary>The events as items of a stream, once a subscription has needed them.</summary>
    public List<StreamItem>? Items { get; set; }

    public bool Needs(in StoredEvent change)
    {
        var position = new EventPosition(change.Revision, change.Sub);
        return !IsComplete && !position.IsBefore(From) && selection.Includes(change.ChangedKey, change.IsDelete);
    }

    public void Add(Event change)
    {
        Events.Add(change);
        SizeBytes += EventSize.Of(change);
        if (LastRevision != change.Kv.ModRevision)
        {
            LastRevision = change.Kv.ModRevision;
            Revisions++;
        }
    }

    public bool CanEndWithin(long revision) => selection.MaySplitRevision || LastRevision != revision;

    /// <summary>Ends the part at the position up to which history was scanned, unless it has ended earlier.</summary>
    public void Complete(EventPosition scanned, long? storeRevision = null)
    {
        if (IsComplete)
        {
            return;
        }

        IsComplete = true;
        StoreRevision = storeRevision;
        if (From.IsBefore(scanned))
        {
            End = scanned;
        }
    }

    /// <summary>Ends the part after the revision of its last event, without reading the rest of that.</summary>
    public void Truncate()
    {
        IsTruncated = true;
        Complete(new EventPosition(LastRevision + 1));
    }

    /// <summary>Returns the events of each revision, in order.</summary>
    public IEnumerable<List<Event>> ByRevision()
    {
        var start = 0;
        for (var end = 1; end <= Events.Count; end++)
        {
            if (end == Events.Count || Events[end].Kv.ModRevision != Events[start].Kv.ModRevision)
            {
                yield return Events[start..end];
                start = end;
            }
        }
    }
}
