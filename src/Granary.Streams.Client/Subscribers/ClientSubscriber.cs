using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>The subscriptions of an Orleans client, or of a silo's code outside grains. They are not stored, and end with it.</summary>
internal sealed class ClientSubscriber(StreamReaders readers, ILogger<ClientSubscriber> logger) : ISubscriber, IHostedService, IDisposable
{
    private readonly Lock _gate = new();
    private readonly Dictionary<Guid, ClientSubscription> _subscriptions = [];
    private readonly StreamRetries _retries = new(logger);
    private bool _isDisposed;

    public string Name { get; } = $"client {Guid.NewGuid():N}";

    public async Task<Guid> Subscribe(StreamId stream, CommitHandler handler, long? from)
    {
        var (id, reader) = (Guid.NewGuid(), readers.Create());
        var start = from ?? await reader.GetRevision() + 1;
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            _subscriptions[id] = new ClientSubscription(stream, handler, readers, _retries, logger);
            _subscriptions[id].Start(start, reader, replaced: null);
        }

        return id;
    }

    public Task<bool> Resume(StreamId stream, Guid id, CommitHandler handler, long? from)
    {
        lock (_gate)
        {
            if (!_subscriptions.TryGetValue(id, out var current))
            {
                return Task.FromResult(false);
            }

            if (from is { } start)
            {
                current.Dispose();
                _subscriptions[id] = new ClientSubscription(stream, handler, readers, _retries, logger);
                _subscriptions[id].Start(start, readers.Create(), current);
            }
            else
            {
                current.Consumer.Handler = handler;
            }

            return Task.FromResult(true);
        }
    }

    public Task Unsubscribe(StreamId stream, Guid id)
    {
        lock (_gate)
        {
            _subscriptions.Remove(id, out var subscription);
            subscription?.Dispose();
            return Task.CompletedTask;
        }
    }

    public Task<IEnumerable<Guid>> List(StreamId stream)
    {
        lock (_gate)
        {
            var ids = _subscriptions.Where(one => one.Value.Stream == stream).Select(static one => one.Key);
            return Task.FromResult<IEnumerable<Guid>>([.. ids]);
        }
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken)
    {
        Dispose();
        return Task.CompletedTask;
    }

    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            foreach (var subscription in _subscriptions.Values)
            {
                subscription.Dispose();
            }

            _subscriptions.Clear();
        }
    }
}
