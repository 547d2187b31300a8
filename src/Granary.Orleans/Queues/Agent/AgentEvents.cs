using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using static Orleans.Streaming.Diagnostics.StreamingEvents;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Reports the subscribers that an agent adds and removes, and the idle streams that it drops.</summary>
/// <remarks>Orleans announces this only by diagnostic events, which it raises in the agent's turns.</remarks>
internal sealed class AgentEvents : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>, IDisposable
{
    private readonly IGrainContext _agent;
    private readonly IGrainContextAccessor _turns;
    private readonly AgentStreams _streams;
    private readonly IDisposable _listeners;
    private IDisposable? _events;

    public AgentEvents(IGrainContext agent, IServiceProvider host, AgentStreams streams)
    {
        _agent = agent;
        _turns = host.GetRequiredService<IGrainContextAccessor>();
        _streams = streams;
        _listeners = DiagnosticListener.AllListeners.Subscribe(this);
    }

    public void OnNext(DiagnosticListener value)
    {
        // Without the filter, Orleans would create two events for each delivery.
        if (value.Name == ListenerName)
        {
            _events = value.Subscribe(
                this, static name => name is nameof(StreamInactive) or nameof(SubscriptionAdded) or nameof(SubscriptionRemoved));
        }
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        switch (ReferenceEquals(_turns.GrainContext, _agent) ? value.Value : null)
        {
            case StreamInactive inactive:
                _streams.OnInactive(inactive.StreamId);
                break;
            case SubscriptionAdded added:
                _streams.OnAdded(added.StreamId, added.SubscriptionId, added.ConsumerGrainId);
                break;
            case SubscriptionRemoved removed:
                _streams.OnRemoved(removed.StreamId, removed.SubscriptionId);
                break;
        }
    }

    public void OnCompleted()
    {
    }

    public void OnError(Exception error)
    {
    }

    public void Dispose()
    {
        _listeners.Dispose();
        _events?.Dispose();
    }
}
