using Google.Protobuf;
using Granary.Protos;
using Granary.TestSupport;
using Grpc.Core;

namespace Granary.Benchmarks.Load;

/// <summary>Ten watches that count their events. Each has a tenth of the keys, and its own stream.</summary>
internal sealed class RangeWatches : IAsyncDisposable
{
    private const int Count = 10;

    private static readonly TimeSpan Deadline = TimeSpan.FromSeconds(30);

    private readonly CancellationTokenSource _ending = new();
    private readonly List<AsyncDuplexStreamingCall<WatchRequest, WatchResponse>> _streams = [];
    private readonly List<Task> _reading = [];
    private long _events;

    private RangeWatches()
    {
    }

    /// <summary>The number of events received so far.</summary>
    public long Events => Interlocked.Read(ref _events);

    /// <summary>Returns when the server has created all watches, so that they miss no later write.</summary>
    public static async Task<RangeWatches> Open(Connection[] connections, KeySpace keys, CancellationToken cancellationToken)
    {
        var watches = new RangeWatches();
        try
        {
            for (var number = 0; number < Count; number++)
            {
                var create = new WatchCreateRequest
                {
                    Key = keys.Key(number * keys.Count / Count),
                    RangeEnd = ByteString.CopyFrom([.. keys.Key(((number + 1) * keys.Count / Count) - 1).Span, 0]),
                    PrevKv = true,
                };
                await watches.Add(connections[number % connections.Length], create, cancellationToken);
            }

            return watches;
        }
        catch
        {
            await watches.DisposeAsync();
            throw;
        }
    }

    /// <summary>Waits until the watches have received the given number of updates.</summary>
    /// <exception cref="TimeoutException">Events are still missing well after the load has ended.</exception>
    /// <exception cref="InvalidOperationException">A watch ended, or received an event twice.</exception>
    public Task HaveSeen(long updates, CancellationToken cancellationToken) => Eventually.Holds(
        $"the watches are told of all {updates} updates",
        async () =>
        {
            foreach (var ended in _reading.Where(static one => one.IsCompleted))
            {
                await ended;
            }

            return Events >= updates;
        },
        Deadline,
        cancellationToken);

    public async ValueTask DisposeAsync()
    {
        await _ending.CancelAsync();
        await Task.WhenAll(_reading).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _streams.ForEach(static stream => stream.Dispose());
        _ending.Dispose();
    }

    private async Task Add(Connection connection, WatchCreateRequest create, CancellationToken cancellationToken)
    {
        var stream = connection.Watch.Watch(cancellationToken: _ending.Token);
        _streams.Add(stream);
        await stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create }, cancellationToken);
        if (!await stream.ResponseStream.MoveNext(cancellationToken) || !stream.ResponseStream.Current.Created)
        {
            throw new InvalidOperationException("A watch was not created.");
        }

        _reading.Add(Task.Run(() => Read(stream.ResponseStream), CancellationToken.None));
    }

    private async Task Read(IAsyncStreamReader<WatchResponse> responses)
    {
        var last = 0L;
        while (await responses.MoveNext(_ending.Token))
        {
            foreach (var told in responses.Current.Events)
            {
                // Each update has its own revision. A duplicate event must not hide a missing one.
                if (told.Kv.ModRevision <= last)
                {
                    throw new InvalidOperationException($"A watch was told of revision {told.Kv.ModRevision} behind {last}.");
                }

                last = told.Kv.ModRevision;
            }

            Interlocked.Add(ref _events, responses.Current.Events.Count);
        }

        throw new InvalidOperationException($"A watch ended: {responses.Current?.CancelReason}");
    }
}
