using System.Diagnostics.CodeAnalysis;
using Granary.Api.Calls;
using Granary.Hosting.Listening;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>The client connections of one open replica. They end as those of a stopping server do.</summary>
/// <param name="createHandler">Creates the handler of the requests, for the first connection.</param>
[SuppressMessage("Design", "CA1001", Justification = "The sources have no timers, and calls may outlast the replica.")]
internal sealed class ReplicaClients(Func<RequestDelegate> createHandler)
{
    /// <summary>How long the calls in flight may continue.</summary>
    public static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(3);

    private readonly Lazy<StoreRoute> _route = new(() => new StoreRoute(createHandler()));
    private readonly Lock _gate = new();
    private readonly Dictionary<ConnectionContext, Task> _connections = [];
    private volatile Task? _closing;

    public LongRunningCalls Calls { get; } = new();

    public TrafficCounter Traffic { get; } = new();

    public bool IsOpen => _closing is null;

    public bool IsClosed => _closing is { IsCompleted: true };

    /// <summary>Serves a connection until it ends. Returns false, without having touched it, if the replica is closing.</summary>
    public async Task<bool> TryServe(ConnectionContext connection, ConnectionDelegate next)
    {
        var ended = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_gate)
        {
            if (!IsOpen)
            {
                return false;
            }

            _connections.Add(connection, ended.Task);
        }

        try
        {
            connection.Features.Set(_route.Value);
            await Traffic.Serve(connection, next);

            // A relay may also still be forwarding an HTTP/2 client's frames. If that fails, it drops the last responses.
            var isClosing = !IsOpen || connection is RelayedConnection { IsClosing: true };
            if (isClosing && connection.IsHttp2())
            {
                await LingeringClose.Wait(connection);
            }

            return true;
        }
        finally
        {
            lock (_gate)
            {
                _connections.Remove(connection);
            }

            ended.SetResult();
        }
    }

    /// <summary>Accepts no further connections, ends the streams, and lets the other calls finish.</summary>
    public Task Close()
    {
        lock (_gate)
        {
            var open = _connections.ToList();
            return _closing ??= Task.Run(() => Close(Calls, open));
        }
    }

    /// <summary>Starts to close one member's relayed connections in the same way.</summary>
    public void CloseRelayedBy(ulong relay)
    {
        lock (_gate)
        {
            foreach (var open in _connections)
            {
                if (open.Key is RelayedConnection { IsClosing: false } relayed && relayed.Relay == relay)
                {
                    relayed.IsClosing = true;

                    // Not awaited: the relay waits for the connection's end.
                    _ = Task.Run(() => Close(relayed.Calls, [open]));
                }
            }
        }
    }

    private static async Task Close(LongRunningCalls calls, List<KeyValuePair<ConnectionContext, Task>> open)
    {
        await calls.EndAll();
        open.ForEach(static one => one.Key.Features.Get<IConnectionLifetimeNotificationFeature>()?.RequestClose());
        await Task.WhenAll(open.Select(static one => one.Value)).WaitAsync(CloseTimeout)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        open.FindAll(static one => !one.Value.IsCompleted).ForEach(static one => one.Key.Abort());
    }
}
