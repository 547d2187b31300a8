using System.IO.Pipelines;
using System.Net;
using Granary.Api.Calls;
using Granary.Hosting.Listening;
using Granary.Mvcc;
using Granary.Replication.Raft.Wire;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Hosting.NamedStores.Routing;

/// <summary>A client's connection that another member relays, as Kestrel sees it.</summary>
internal sealed class RelayedConnection : ConnectionContext
{
    private static readonly PipeOptions Buffers = new(useSynchronizationContext: false);

    private readonly Pipe _requests = new(Buffers);
    private readonly Pipe _responses = new(Buffers);

    // It is never disposed of, because Kestrel and the relay end in either order.
    private readonly CancellationTokenSource _closed = new();

    private RelayedConnection(ulong relay, RelayedClient client)
    {
        Relay = relay;
        Transport = new DuplexPipe(_requests.Reader, _responses.Writer);
        RemoteEndPoint = IPEndPoint.TryParse(client.Address, out var address) ? address : null;
        ConnectionClosed = _closed.Token;
        Features.Set(client);
        Features.Set(Calls);
    }

    /// <summary>The member that relays it.</summary>
    public ulong Relay { get; }

    public LongRunningCalls Calls { get; } = new();

    /// <summary>Whether that member has asked to close it.</summary>
    public bool IsClosing { get; set; }

    public override string ConnectionId { get; set; } = $"relayed-{RandomId.New():x}";

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get; set; } = new ConnectionItems();

    public override IDuplexPipe Transport { get; set; }

    public static async Task Serve(
        ulong relay, RelayedClient client, IDuplexPipe peer, QueuedListener listener, CancellationToken cancellationToken)
    {
        var connection = new RelayedConnection(relay, client);
        await listener.Offer(connection);
        await connection.Pump(peer, cancellationToken);
    }

    public override void Abort(ConnectionAbortedException abortReason) => _ = _closed.CancelAsync();

    // The relay ends when it has sent the remaining bytes.
    public override async ValueTask DisposeAsync()
    {
        await _responses.Writer.CompleteAsync();
        await base.DisposeAsync();
    }

    private async Task Pump(IDuplexPipe peer, CancellationToken cancellationToken)
    {
        using var ended = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _closed.Token);
        await ByteRelay.Run(peer, new DuplexPipe(_responses.Reader, _requests.Writer), ended.Token);
        await _requests.Writer.CompleteAsync();
        await _responses.Reader.CompleteAsync();
        await _closed.CancelAsync();
    }
}
