using Granary.Orleans.Internals;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The streams whose subscribers an agent has looked up, and keeps in its memory. It runs in the agent's turns.</summary>
/// <param name="agent">The pulling agent.</param>
/// <param name="services">Those of its provider.</param>
/// <param name="onDropped">Called when the agent no longer has a stream.</param>
internal sealed class AgentStreams(IGrainContext agent, QueueServices services, Action<StreamId> onDropped)
{
    // Streams that stay busy must not make each read visit all of them.
    private const int MaxBusyPerTrim = 16;

    // The agent itself drops a stream only when that has been idle for a minute.
    private readonly long _maxStreams = services.Options.MaxIdleStreams / services.Layout.Count;

    private readonly Dictionary<StreamId, LinkedListNode<AgentStream>> _streams = [];
    private readonly LinkedList<AgentStream> _byLastUse = [];

    private readonly Action<GuidId, QualifiedStreamId> _removeSubscriber =
        agent.GetType().GetMethod(OrleansInternals.RemoveSubscriberMethod)!.CreateDelegate<Action<GuidId, QualifiedStreamId>>(agent);

    public bool Contains(StreamId stream) => _streams.ContainsKey(stream);

    /// <summary>Records that a read returns a stream to the agent, which looks it up unless it has it.</summary>
    public AgentStream Use(StreamId stream)
    {
        if (_streams.TryGetValue(stream, out var node))
        {
            _byLastUse.Remove(node);
        }
        else
        {
            _streams[stream] = node = new LinkedListNode<AgentStream>(new AgentStream(stream));
        }

        _byLastUse.AddLast(node);
        return node.Value;
    }

    public void OnAdded(StreamId stream, Guid subscription, GrainId subscriber) =>
        Use(stream).Subscriptions.Add((subscription, subscriber.Type));

    public void OnRemoved(StreamId stream, Guid subscription)
    {
        if (_streams.GetValueOrDefault(stream)?.Value.Subscriptions is { } subscriptions)
        {
            subscriptions.RemoveAll(one => one.Id == subscription);
            if (subscriptions.Count == 0)
            {
                OnInactive(stream);
            }
        }
    }

    public void OnInactive(StreamId stream)
    {
        if (_streams.Remove(stream, out var node))
        {
            _byLastUse.Remove(node);
        }

        onDropped(stream);
    }

    /// <summary>Makes the agent close a stream's cursors, and look it up again at its next use. No lookup may be running.</summary>
    public void Drop(StreamId stream)
    {
        if (!_streams.Remove(stream, out var node))
        {
            return;
        }

        // The agent drops a stream that has no subscription after a removal, even if it has never had that one.
        _byLastUse.Remove(node);
        foreach (var subscription in node.Value.Subscriptions.Select(static one => one.Id).DefaultIfEmpty())
        {
            _removeSubscriber(GuidId.GetGuidId(subscription), new QualifiedStreamId(services.Name, stream));
        }

        onDropped(stream);
    }

    /// <summary>Drops the idle streams that were used first, while there are too many.</summary>
    public void Trim(Func<StreamId, bool> isIdle)
    {
        for (var busy = 0; _streams.Count > _maxStreams && busy < MaxBusyPerTrim;)
        {
            var oldest = _byLastUse.First!.Value.Id;
            if (isIdle(oldest))
            {
                Drop(oldest);
            }
            else
            {
                Use(oldest);
                busy++;
            }
        }
    }
}

/// <summary>The subscriptions that an agent has found for a stream. They stay as they were when the agent drops it.</summary>
internal sealed class AgentStream(StreamId id)
{
    public StreamId Id => id;

    public string? Namespace { get; } = id.GetNamespace();

    public List<(Guid Id, GrainType Subscriber)> Subscriptions { get; } = new(capacity: 1);

    public bool HasImplicit(GrainType subscriber) =>
        Subscriptions.Exists(one => one.Subscriber == subscriber && SubscriberCalls.IsImplicit(one.Id));
}
