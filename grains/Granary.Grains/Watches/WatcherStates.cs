using Granary.Protos;
using Granary.Storage.Replicas;

namespace Granary.Grains.Watches;

/// <summary>The state machine of a hub's watchers. It keeps the live group, the pins and the metrics consistent with each watcher's state.</summary>
/// <remarks>
/// <list type="bullet">
/// <item>Synced: the watcher is in the live group, and receives each commit as the stream delivers it.</item>
/// <item>Unsynced: it reads history in bounded catch-up passes, which run concurrently with live delivery.</item>
/// <item>
/// Stalled: its send buffer has no capacity for it. Events are dropped instead of queued, so a slow client costs bounded memory and delays
/// no other stream. It becomes unsynced when the buffer has capacity again.
/// </item>
/// </list>
/// </remarks>
internal sealed class WatcherStates
{
    private readonly PinningWatchers _pins;
    private readonly WatchMetrics _metrics;

    public WatcherStates(PinningWatchers pins, WatchMetrics metrics)
    {
        _pins = pins;
        _metrics = metrics;
        Live = new LiveGroup(FallBehind, metrics);
    }

    public LiveGroup Live { get; }

    /// <summary>The unsynced watchers, in the order in which they join catch-up passes. A removed watcher stays until it is dequeued.</summary>
    public Queue<Watcher> Unsynced { get; } = new();

    /// <summary>Adds a watcher to the live group if it has passed the hub's position, and otherwise queues it for a catch-up pass.</summary>
    public void JoinOrQueue(Watcher watcher, long position)
    {
        if (watcher.Next > position && watcher.Position.Sub == 0)
        {
            Move(watcher, WatcherState.Synced);
        }
        else
        {
            Queue(watcher);
        }
    }

    /// <summary>Moves a watcher out of the live group through no fault of its client, and pins the history that it needs.</summary>
    public void CatchUpPinned(Watcher watcher, long next)
    {
        watcher.Position = new EventPosition(next);
        _pins.Add(watcher);
        Queue(watcher);
    }

    /// <summary>Suspends a watcher until <see cref="Resume"/>.</summary>
    public void Stall(Watcher watcher) => Move(watcher, WatcherState.Stalled);

    /// <summary>Queues a stream's stalled watchers for a catch-up pass.</summary>
    public void Resume(WatchStream stream)
    {
        foreach (var watcher in stream.Watchers.Values)
        {
            if (watcher.State == WatcherState.Stalled)
            {
                Queue(watcher);
            }
        }
    }

    /// <summary>Removes a watcher, and sends the final response if one is given.</summary>
    public void Remove(Watcher watcher, WatchResponse? reply = null, long revision = 0)
    {
        Move(watcher, WatcherState.Gone);
        watcher.Stream.Watchers.Remove(watcher.Id);
        if (reply is not null)
        {
            watcher.Stream.Reply(reply, revision);
        }

        if (watcher.IsInFragments)
        {
            // The stream's other watchers were waiting for a last fragment that will not come.
            watcher.IsInFragments = false;
            watcher.Stream.SendBuffer.EndFragments();
            Resume(watcher.Stream);
        }

        _metrics.Watchers.Add(-1);
    }

    private void FallBehind(Watcher watcher, long next)
    {
        watcher.Position = new EventPosition(next);
        var sendBuffer = watcher.Stream.SendBuffer;
        if (sendBuffer.IsInFragmentsOfOther(watcher.Id) || sendBuffer.AwaitsGrant)
        {
            // Another watcher's fragments block the buffer, or other streams hold the budget; the client itself may not be slow.
            _pins.Add(watcher);
        }

        Stall(watcher);
        _metrics.FellBehind.Add(1);
    }

    private void Queue(Watcher watcher)
    {
        Move(watcher, WatcherState.Unsynced);
        Unsynced.Enqueue(watcher);
    }

    private void Move(Watcher watcher, WatcherState state)
    {
        if (watcher.State == WatcherState.Synced)
        {
            Live.Leave(watcher);
        }

        Count(watcher, -1);
        watcher.State = state;
        Count(watcher, 1);
        if (state == WatcherState.Synced)
        {
            Live.Join(watcher);
        }

        if (watcher.PinsHistory && state is WatcherState.Synced or WatcherState.Gone)
        {
            _pins.Remove(watcher);
        }
    }

    private void Count(Watcher watcher, int delta)
    {
        if (watcher.State is WatcherState.Unsynced or WatcherState.Stalled)
        {
            watcher.Stream.Behind += delta;
            _metrics.Behind.Add(delta);
        }

        switch (watcher.State)
        {
            case WatcherState.Synced:
                _metrics.Synced.Add(delta);
                break;
            case WatcherState.Unsynced:
                _metrics.Unsynced.Add(delta);
                break;
            case WatcherState.Stalled:
                _metrics.Stalled.Add(delta);
                break;
        }
    }
}
