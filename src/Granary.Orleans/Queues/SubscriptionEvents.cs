using System.Diagnostics;
using Orleans.Runtime;
using static Orleans.Streaming.Diagnostics.StreamingEvents;

namespace Granary.Orleans.Queues;

/// <summary>Notifies a queue's streams of the subscribers for which the agent has not opened a cursor yet.</summary>
/// <remarks>
/// A grain's <c>SubscribeAsync</c> returns before that, and the grain's own turn delays it. An item that is published meanwhile would seem
/// to have no subscriber. Orleans announces this only by diagnostic events, which it raises in the agent's turns.
/// </remarks>
internal sealed class SubscriptionEvents : IObserver<DiagnosticListener>, IObserver<KeyValuePair<string, object?>>, IDisposable
{
    private readonly string _provider;
    private readonly SiloAddress _silo;
    private readonly Func<StreamId, StreamBacklog?> _backlogOf;
    private readonly IDisposable _listeners;
    private IDisposable? _events;

    /// <remarks><paramref name="backlogOf"/> returns null for a stream of another queue.</remarks>
    public SubscriptionEvents(string provider, SiloAddress silo, Func<StreamId, StreamBacklog?> backlogOf)
    {
        _provider = provider;
        _silo = silo;
        _backlogOf = backlogOf;
        _listeners = DiagnosticListener.AllListeners.Subscribe(this);
    }

    public void OnNext(DiagnosticListener value)
    {
        // Without the filter, Orleans would create two events for each delivery.
        if (value.Name == ListenerName)
        {
            _events = value.Subscribe(
                this, static name => name is nameof(SubscriptionAdded) or nameof(SubscriptionAttached) or nameof(SubscriptionRemoved));
        }
    }

    public void OnNext(KeyValuePair<string, object?> value)
    {
        if (value.Value is not StreamingEvent raised || raised.StreamProvider != _provider || !Equals(raised.SiloAddress, _silo))
        {
            return;
        }

        switch (raised)
        {
            case SubscriptionAdded added:
                _backlogOf(added.StreamId)?.OnSubscriptionAdded(added.SubscriptionId);
                break;
            case SubscriptionAttached attached:
                _backlogOf(attached.StreamId)?.OnSubscriptionAttached(attached.SubscriptionId);
                break;
            case SubscriptionRemoved removed:
                _backlogOf(removed.StreamId)?.OnSubscriptionRemoved(removed.SubscriptionId);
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
