using Google.Protobuf;
using Granary.Benchmarks.Load;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Grpc.Core;

namespace Granary.Benchmarks.Stores;

/// <summary>Floods one endpoint in closed loops until it is disposed of. A rejected call is sent again immediately.</summary>
internal sealed class FloodingClients : IAsyncDisposable
{
    private const int Streams = 10;
    private const int WatchersPerStream = 50;

    private static readonly ByteString Watched = ByteString.CopyFromUtf8("watched");

    private readonly CancellationTokenSource _ending = new();
    private readonly Connection[] _connections;
    private readonly List<Task> _running = [];
    private long _requests;
    private long _bytes;

    public FloodingClients(Uri endpoint, Flood flood)
    {
        _connections = Connection.Open(endpoint, 4);
        var (clients, valueBytes) = flood switch
        {
            Flood.Puts => (64, 256),
            Flood.LargeValues => (8, 256 << 10),
            Flood.Lists => (8, 0),
            _ => (4, 1024),
        };
        var keys = new KeySpace(100, keyBytes: 16, valueBytes, seed: 1, values: 16, prefix: "flood/");
        for (var stream = 0; flood == Flood.Watchers && stream < Streams; stream++)
        {
            Repeat(stream, Watch);
        }

        for (var client = 0; client < clients; client++)
        {
            Repeat(client, flood == Flood.Lists ? List : connection => Put(connection, keys, flood == Flood.Watchers));
        }
    }

    /// <summary>The keys that <see cref="Flood.Lists"/> reads.</summary>
    public static KeySpace Listed { get; } = new(1000, keyBytes: 16, valueBytes: 1024, seed: 1, values: 1000, prefix: "listed/");

    /// <summary>The successful calls so far, and the bytes that they and the watchers have written and received.</summary>
    public (long Requests, long Bytes) Totals => (Interlocked.Read(ref _requests), Interlocked.Read(ref _bytes));

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await Task.WhenAll(_running);
        Array.ForEach(_connections, static connection => connection.Dispose());
        _ending.Dispose();
    }

    private void Repeat(int client, Func<Connection, Task> call) => _running.Add(Task.Run(async () =>
    {
        while (!_ending.IsCancellationRequested)
        {
            try
            {
                await call(_connections[client % _connections.Length]);
            }
            catch (Exception exception) when (exception is RpcException or OperationCanceledException)
            {
                // The call was rejected, or the flood is ending.
            }
        }
    }));

    private async Task Put(Connection connection, KeySpace keys, bool isWatched)
    {
        var number = Random.Shared.Next(keys.Count);
        var request = new PutRequest { Key = isWatched ? Watched : keys.Key(number), Value = keys.Value(number) };
        await connection.Kv.PutAsync(request, cancellationToken: _ending.Token);
        Interlocked.Increment(ref _requests);
        Interlocked.Add(ref _bytes, request.CalculateSize());
    }

    private async Task List(Connection connection)
    {
        var keys = KeyRange.OfPrefix(ByteString.CopyFromUtf8("listed/"));
        var response = await connection.Kv.RangeAsync(new() { Key = keys.Start, RangeEnd = keys.End }, cancellationToken: _ending.Token);
        Interlocked.Increment(ref _requests);
        Interlocked.Add(ref _bytes, response.CalculateSize());
    }

    private async Task Watch(Connection connection)
    {
        using var stream = connection.Watch.Watch(cancellationToken: _ending.Token);
        for (var watcher = 0; watcher < WatchersPerStream; watcher++)
        {
            await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = new() { Key = Watched } }, _ending.Token);
        }

        while (await stream.ResponseStream.MoveNext(_ending.Token))
        {
            Interlocked.Add(ref _bytes, stream.ResponseStream.Current.CalculateSize());
        }
    }
}
