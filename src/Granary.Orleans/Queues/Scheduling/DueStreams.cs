using System.Diagnostics.CodeAnalysis;
using Granary.Client;
using Granary.Orleans.Batching;
using Granary.Orleans.Due;
using Granary.Platform;
using Grpc.Core;
using Microsoft.Extensions.Logging;

namespace Granary.Orleans.Queues.Scheduling;

/// <summary>Moves each stream's due items in their order, and independently of the other streams. It is thread-safe.</summary>
/// <remarks>
/// A stream that is full or fails keeps its items here, so that none overtakes them. The limit on scheduled items bounds that memory.
/// Several silos can move one stream, because each starts at its earliest item, and a txn moves only items that still exist.
/// </remarks>
/// <param name="tryMove">Moves the first items of a stream, and returns how many are gone.</param>
/// <param name="description">What the items are, in a log message.</param>
/// <param name="logger">Takes the failures.</param>
[SuppressMessage("Design", "CA1001", Justification = "The semaphores have no wait handles.")]
internal sealed class DueStreams(Func<DueItem[], CancellationToken, Task<int>> tryMove, string description, ILogger logger)
{
    // Each item takes a condition and two operations, and their entry one operation. The larger move fits the servers' default limit.
    private const int ItemsOfLargeMove = 60;
    private const int ItemsOfSmallMove = (StoreWrite.MaxOperations - 1) / 2;

    private const int MinKeysOfBurst = 1000;

    private static readonly Client.Connections.Backoff Delays = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromSeconds(1));

    private readonly Lock _gate = new();
    private readonly Dictionary<string, SortedSet<DueItem>> _waiting = [];
    private readonly MessageThrottle _warnings = new(TimeProvider.System, TimeSpan.FromMinutes(1));

    // The streams of a burst take turns among themselves, so an item that falls due meanwhile does not wait for them all.
    private readonly SemaphoreSlim _burstTurns = new(8);
    private readonly SemaphoreSlim _otherTurns = new(128);
    private volatile int _itemsOfMove = ItemsOfLargeMove;

    public void Add(IReadOnlyCollection<DueItem> items, CancellationToken cancellationToken)
    {
        var turns = items.Count >= MinKeysOfBurst ? _burstTurns : _otherTurns;
        foreach (var stream in items.GroupBy(static item => item.Stream))
        {
            // Sorting a burst takes long.
            var sorted = new SortedSet<DueItem>(stream, DueItem.Order);
            lock (_gate)
            {
                if (_waiting.TryGetValue(stream.Key, out var waiting))
                {
                    waiting.UnionWith(sorted);
                    continue;
                }

                _waiting[stream.Key] = sorted;
            }

            // Not awaited: it reports its failures, and ends with the stream's last item or with the token.
            _ = MoveAll(stream.Key, turns, cancellationToken);
        }
    }

    private async Task MoveAll(string stream, SemaphoreSlim turns, CancellationToken cancellationToken)
    {
        var move = () => MoveFirst(stream, turns, cancellationToken);
        while (await Delays.Retry<bool, Exception>(move, IsRetried, TimeProvider.System, cancellationToken))
        {
            cancellationToken.ThrowIfCancellationRequested();
        }

        bool IsRetried(Exception failure)
        {
            // The providers report an outage of the store.
            if (!cancellationToken.IsCancellationRequested && !IsOutage(failure) && _warnings.TryPass())
            {
                DueReader.LogFailed(logger, description, failure.Message);
            }

            return !cancellationToken.IsCancellationRequested;
        }

        static bool IsOutage(Exception failure) => failure is GranaryException store && StartRetries.IsOutage(store);
    }

    // Returns whether the stream has more.
    private async Task<bool> MoveFirst(string stream, SemaphoreSlim turns, CancellationToken cancellationToken)
    {
        await turns.WaitAsync(cancellationToken);
        try
        {
            DueItem[] first;
            lock (_gate)
            {
                first = [.. _waiting[stream].Take(_itemsOfMove).DistinctBy(static item => item.TimeKey)];
            }

            var gone = await tryMove(first, cancellationToken);
            lock (_gate)
            {
                _waiting[stream].ExceptWith(first[..gone]);
                return _waiting[stream].Count > 0 || !_waiting.Remove(stream);
            }
        }
        catch (GranaryException limit) when (limit.StatusCode == StatusCode.InvalidArgument && _itemsOfMove > ItemsOfSmallMove)
        {
            // The server may allow fewer operations in a txn.
            _itemsOfMove = ItemsOfSmallMove;
            return true;
        }
        finally
        {
            turns.Release();
        }
    }
}

/// <summary>The time key of an item that is due.</summary>
/// <param name="TimeKey">That key.</param>
/// <param name="Stream">The name of the item's stream in its keys.</param>
/// <param name="Time">The item's time.</param>
/// <param name="Revision">The revision at which it was scheduled.</param>
/// <param name="Position">Its position among the items of that write.</param>
internal sealed record DueItem(Bytes TimeKey, string Stream, DateTime Time, long Revision, int Position)
{
    public static Comparer<DueItem> Order { get; } = Comparer<DueItem>.Create(static (one, other) =>
        (one.Time, one.Revision, one.Position, one.TimeKey).CompareTo((other.Time, other.Revision, other.Position, other.TimeKey)));
}
