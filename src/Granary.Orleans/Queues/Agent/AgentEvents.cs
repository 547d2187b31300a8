using System.Diagnostics;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;
using static Orleans.Streaming.Diagnostics.StreamingEvents;

namespace Granary.Orleans.Queues.Agent;

/// <summary>Reports that an agent has dropped an idle stream or one of a stream's subscribers, and has closed their cursors.</summary>
/// <remarks>Orleans announces this only by diagnostic events, which it raises in the agent's turns.</remarks>
internal sealed class AgentEvents : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>, IDisposable
{
    private readonly IGrainContext _agent;
    private readonly IGrainContextAccessor _turns;
    private readonly Action<StreamId> _onDropped;
    private readonly IDisposable _listeners;
    private IDisposable? _events;

    public AgentEvents(IGrainContext agent, IServiceProvider host, Action<StreamId> onDropped)
    {
        _agent = agent;
        _turns = host.GetRequiredService<IGrainContextAccessor>();
        _onDropped = onDropped;
        _listeners = DiagnosticListener.AllListeners.Subscribe(this);
    }

    public void OnNext(DiagnosticListener value)
    {
        // Without the filter, Orleans would create two events for each delivery.
        if (value.Name == ListenerName)
        {
            _events = value.Subscribe(this, static name => name is nameof(StreamInactive) or nameof(SubscriptionRemoved));
        }
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        switch (value.Value)
        {
            case StreamInactive inactive when ReferenceEquals(_turns.GrainContext, _agent):
                _onDropped(inactive.StreamId);
                break;
            case SubscriptionRemoved removed when ReferenceEquals(_turns.GrainContext, _agent):
                _onDropped(removed.StreamId);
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
