using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Streams;

namespace Granary.Grains.Watches;

/// <summary>The synced watchers, which receive each commit as it arrives, indexed by their key ranges.</summary>
/// <param name="fallBehind">Called with a watcher whose send buffer has no capacity for it, and the revision that it misses.</param>
internal sealed class LiveGroup(Action<Watcher, long> fallBehind, WatchMetrics metrics)
{
    private readonly KeyRangeIndex<List<Watcher>> _watchers = new();
    private readonly List<List<Watcher>> _matches = [];
    private readonly List<Watcher> _touched = [];

    public void Join(Watcher watcher)
    {
        var group = _watchers.GetOrAdd(watcher.Keys, static () => new List<Watcher>(1));
        watcher.Group = group;
        watcher.Slot = group.Count;
        group.Add(watcher);
    }

    public void Leave(Watcher watcher)
    {
        var group = watcher.Group!;
        var last = group[^1];
        group[watcher.Slot] = last;
        last.Slot = watcher.Slot;
        group.RemoveAt(group.Count - 1);
        watcher.Group = null;
        if (group.Count == 0)
        {
            _watchers.Remove(watcher.Keys);
        }
    }

    /// <summary>Delivers a commit's events to all watchers of their keys, in one response per watcher.</summary>
    public void Deliver(Commit commit)
    {
        if (commit.Events.Count == 1)
        {
            DeliverOne(commit);
        }
        else
        {
            DeliverMany(commit);
        }
    }

    /// <summary>Returns the watchers that overlap the ranges and are due to receive the revision.</summary>
    public IReadOnlyList<Watcher> Watching(IReadOnlyList<CommitRange> ranges, long revision)
    {
        foreach (var range in ranges)
        {
            _watchers.FindOverlapping(new KeyRange(range.Key, range.RangeEnd), _matches);
        }

        var watching = _matches.SelectMany(static group => group).Where(watcher => watcher.Next <= revision).Distinct().ToList();
        _matches.Clear();
        return watching;
    }

    private void DeliverOne(Commit commit)
    {
        var full = commit.Events[0];
        Event? bare = null;
        _watchers.FindContaining(full.Kv.Key, _matches);
        foreach (var group in _matches)
        {
            // Iterate backwards, because a watcher that falls behind is replaced by the last one.
            for (var i = group.Count - 1; i >= 0; i--)
            {
                var watcher = group[i];
                if (commit.Revision >= watcher.Next && watcher.Wants(full.Type))
                {
                    var @event = watcher.PrevKv ? full : bare ??= BareEvent.Of(full);
                    var response = new WatchResponse();
                    response.Events.Add(@event);
                    Offer(watcher, commit, response, EventSize.OfReply + EventSize.Of(@event));
                }
            }
        }

        _matches.Clear();
    }

    private void DeliverMany(Commit commit)
    {
        foreach (var full in commit.Events)
        {
            Event? bare = null;
            _watchers.FindContaining(full.Kv.Key, _matches);
            foreach (var group in _matches)
            {
                foreach (var watcher in group)
                {
                    if (commit.Revision >= watcher.Next && watcher.Wants(full.Type))
                    {
                        if (watcher.Collected is null)
                        {
                            watcher.Collected = [];
                            _touched.Add(watcher);
                        }

                        watcher.Collected.Add(watcher.PrevKv ? full : bare ??= BareEvent.Of(full));
                    }
                }
            }

            _matches.Clear();
        }

        foreach (var watcher in _touched)
        {
            var response = new WatchResponse();
            var size = EventSize.OfReply;
            foreach (var @event in watcher.Collected!)
            {
                response.Events.Add(@event);
                size += EventSize.Of(@event);
            }

            watcher.Collected = null;
            Offer(watcher, commit, response, size);
        }

        _touched.Clear();
    }

    private void Offer(Watcher watcher, Commit commit, WatchResponse response, int size)
    {
        response.WatchId = watcher.Id;
        response.Header = new ResponseHeader { Revision = commit.Revision };
        if (watcher.Stream.SendBuffer.TryOffer(new OutgoingResponse(response, size, watcher.MayFragment, commit.TraceParent)))
        {
            watcher.IsQuiet = false;
            metrics.Events.Add(response.Events.Count);
        }
        else
        {
            fallBehind(watcher, commit.Revision);
        }
    }
}
