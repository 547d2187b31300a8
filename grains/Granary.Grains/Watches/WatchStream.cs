using Granary.Protos;
using Granary.Streams.Reading;

namespace Granary.Grains.Watches;

/// <summary>The watchers of one RPC. IDs are assigned from 0 and never reused, unless the client chooses them.</summary>
internal sealed class WatchStream(WatchSendBuffer sendBuffer)
{
    /// <summary>The id in a response that is about no watcher, or about all.</summary>
    public const long NoWatcher = -1;

    private long _nextId;

    public WatchSendBuffer SendBuffer => sendBuffer;

    public Dictionary<long, Watcher> Watchers { get; } = [];

    /// <summary>Watchers that are not in the live group.</summary>
    public int Behind { get; set; }

    /// <summary>The highest revision in the header of a response with events.</summary>
    public long LastSent { get; set; }

    /// <summary>The id of a new watcher: the one that the client wants, or the next free one; null when the wanted one is in use.</summary>
    public long? Id(long wanted)
    {
        if (wanted != 0)
        {
            return Watchers.ContainsKey(wanted) ? null : wanted;
        }

        while (Watchers.ContainsKey(_nextId))
        {
            _nextId++;
        }

        return _nextId++;
    }

    /// <summary>Sends a response that has no events. The send buffer always accepts it.</summary>
    public void Reply(WatchResponse response, long revision)
    {
        response.Header = new ResponseHeader { Revision = revision };
        SendBuffer.Add(new OutgoingResponse(response, EventSize.OfEnvelope));
    }
}
