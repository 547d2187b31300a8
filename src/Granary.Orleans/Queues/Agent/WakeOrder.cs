using System.Diagnostics;

namespace Granary.Orleans.Queues.Agent;

/// <summary>The streams of which the agent must be told, and in which order. It runs in the agent's turns.</summary>
/// <remarks>
/// A stream that is new to the agent costs a lookup and usually an activation, so only a few start together. One whose subscriber is slow
/// or fails makes room for the next after a short time.
/// </remarks>
internal sealed class WakeOrder(AgentStreams known)
{
    private const int MaxStarting = 256;

    private static readonly TimeSpan MaxStartTime = TimeSpan.FromSeconds(2);

    // Each has the number of its messages that the agent has not counted.
    private readonly Dictionary<StreamBacklog, int> _waiting = [];
    private readonly Queue<StreamBacklog> _known = [];
    private readonly Queue<StreamBacklog> _new = [];
    private readonly List<(StreamBacklog Backlog, long StartedAt)> _starting = [];

    public bool IsEmpty => _waiting.Count == 0;

    public bool Contains(StreamBacklog backlog) => _waiting.ContainsKey(backlog);

    public void Add(StreamBacklog backlog, int newMessages)
    {
        if (!_waiting.TryGetValue(backlog, out var count))
        {
            (known.Contains(backlog.Stream) ? _known : _new).Enqueue(backlog);
        }

        _waiting[backlog] = count + newMessages;
    }

    public List<(StreamBacklog Backlog, int NewMessages)> Take(int maxStreams)
    {
        List<(StreamBacklog, int)> taken = [];
        if (_new.Count + _starting.Count > MaxStarting)
        {
            _starting.RemoveAll(static one => one.Backlog.IsIdle || Stopwatch.GetElapsedTime(one.StartedAt) > MaxStartTime);
        }

        while (_starting.Count < MaxStarting && _new.TryDequeue(out var backlog))
        {
            _starting.Add((backlog, Stopwatch.GetTimestamp()));
            Take(backlog);
        }

        while (taken.Count < maxStreams && _known.TryDequeue(out var backlog))
        {
            Take(backlog);
        }

        return taken;

        void Take(StreamBacklog backlog)
        {
            _waiting.Remove(backlog, out var count);
            taken.Add((backlog, count));
        }
    }

    public void Clear()
    {
        _waiting.Clear();
        _known.Clear();
        _new.Clear();
        _starting.Clear();
    }
}
