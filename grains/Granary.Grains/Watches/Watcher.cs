using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.Watches;

/// <summary>One watcher: its options and its position.</summary>
internal sealed class Watcher
{
    private readonly bool _noPut;
    private readonly bool _noDelete;

    public Watcher(WatchStream stream, long id, KeyRange keys, WatchCreateRequest request, long next)
    {
        Stream = stream;
        Id = id;
        Keys = keys;
        StartRevision = request.StartRevision;
        PrevKv = request.PrevKv;
        MayFragment = request.Fragment;
        WantsProgress = request.ProgressNotify;
        Position = new EventPosition(next);
        foreach (var filter in request.Filters)
        {
            _noPut |= filter == WatchCreateRequest.Types.FilterType.Noput;
            _noDelete |= filter == WatchCreateRequest.Types.FilterType.Nodelete;
        }
    }

    public WatchStream Stream { get; }

    public long Id { get; }

    public KeyRange Keys { get; }

    /// <summary>The start revision that the client requested; 0 to start after the current revision.</summary>
    public long StartRevision { get; }

    public bool PrevKv { get; }

    public bool MayFragment { get; }

    public bool WantsProgress { get; }

    /// <summary>The first event not yet delivered. It can be inside a revision only while the watcher is lagging.</summary>
    public EventPosition Position { get; set; }

    /// <summary>The first revision not yet fully delivered. Nothing below it is ever sent.</summary>
    public long Next => Position.Revision;

    /// <summary>
    /// Whether the watcher lags through no fault of its client, for example because a commit was too large to deliver or was skipped. Its pending
    /// catch-up then pins history.
    /// </summary>
    public bool PinsHistory { get; set; }

    /// <summary>Whether part of the revision <see cref="Next"/> has been delivered as a fragment.</summary>
    public bool IsInFragments { get; set; }

    public WatcherState State { get; set; }

    /// <summary>Whether nothing was sent since its progress was last due.</summary>
    public bool IsQuiet { get; set; } = true;

    /// <summary>The watcher's list in the live group, in which Slot is its index; null while it is lagging.</summary>
    public List<Watcher>? Group { get; set; }

    public int Slot { get; set; }

    /// <summary>The watcher's events from the current commit, while the hub processes a commit with several events.</summary>
    public List<Event>? Collected { get; set; }

    public bool Wants(Event.Types.EventType type) => type == Event.Types.EventType.Put ? !_noPut : !_noDelete;
}
