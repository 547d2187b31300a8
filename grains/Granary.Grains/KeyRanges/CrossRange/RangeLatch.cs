using Google.Protobuf;
using Granary.Grains.Placement;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>Pauses several ranges for one holder, which may then write to them, split them or merge them. Only the keyspace grain uses it, on its scheduler.</summary>
/// <remarks>
/// Every holder latches in key order, so none waits in a cycle. A latched range cannot be split or merged, because that needs its latch too. If the next
/// range is retired while the holder waits for it, the holder keeps what it has and continues with that range's successors. It never starts over, so changes
/// of the map cannot starve it.
/// </remarks>
internal sealed class RangeLatch(long term, Replica replica, StoreGrainFactory grains, LatchTable latches, TimeSpan lifetime)
    : IAsyncDisposable
{
    private readonly Guid _id = latches.Open(lifetime);
    private readonly List<RangeId> _held = [];

    /// <summary>The latched ranges, in key order.</summary>
    public IReadOnlyList<RangeId> Ranges => _held;

    /// <param name="needed">Returns the positions of the ranges to latch, in a view's map. It is called again when the map has changed.</param>
    /// <param name="isAbandoned">Whether the holder no longer needs the latch. Each further range would block those that it has.</param>
    /// <exception cref="RetryException">The latch expired or was abandoned before it had all ranges.</exception>
    public async Task Acquire(Func<ReplicaView, IEnumerable<int>> needed, Func<bool>? isAbandoned = null)
    {
        RangeMap? map = null;
        Queue<int> remaining = [];
        ByteString? lastStart = null;
        while (true)
        {
            if (!ReferenceEquals(map, replica.State.Ranges))
            {
                using var view = replica.View();
                map = view.State.Ranges!;
                var last = lastStart is null ? -1 : map.Find(lastStart);
                remaining = new Queue<int>(needed(view).Where(position => position > last).Order());
            }

            if (!remaining.TryDequeue(out var next))
            {
                break;
            }

            if (isAbandoned?.Invoke() is true)
            {
                throw new RetryException(RetryReason.RangesChanged);
            }

            var range = map!.IdAt(next);
            _held.Add(range);
            await GrainOf(range).Latch(_id, CancellationToken.None);
            latches.Extend(_id, lifetime);
            if (replica.State.Ranges!.Contains([range]))
            {
                lastStart = map.StartAt(next);
            }
            else
            {
                _held.Remove(range);
                await GrainOf(range).Release(_id);
            }
        }

        if (!latches.TryPin(_id))
        {
            throw new RetryException(RetryReason.RangesChanged);
        }
    }

    public async ValueTask DisposeAsync()
    {
        // A range that misses its release, because it is deactivating, resumes when it finds the latch closed.
        latches.Close(_id);
        await Task.WhenAll(_held.Select(range => GrainOf(range).Release(_id).AsTask()))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
    }

    private IKeyRangeGrain GrainOf(RangeId range) => grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(term, range));
}
