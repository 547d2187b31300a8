using Granary.Grains.Placement;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;

namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>Pauses several ranges, so that one holder can write to them. Only the keyspace grain uses it, on its scheduler.</summary>
/// <remarks>
/// It asks all ranges concurrently, so they finish their batches in the same flushes. That cannot deadlock, because the
/// <see cref="CrossRangeQueue"/> gives a range to one holder at a time.
/// </remarks>
internal sealed class RangeLatch(long term, StoreGrainFactory grains, LatchTable latches, TimeSpan lifetime) : IAsyncDisposable
{
    private const ConfigureAwaitOptions IgnoringFailure =
        ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext;

    private readonly Guid _id = latches.Open(lifetime);
    private readonly List<(IKeyRangeGrain Range, Task Granted)> _requests = [];

    /// <param name="ranges">The ranges to pause.</param>
    /// <param name="abandoned">Completes when the holder no longer needs the latch; null if it always does.</param>
    /// <exception cref="RetryException">The latch expired or was abandoned before it had all ranges.</exception>
    public async Task Acquire(RangeId[] ranges, Task? abandoned)
    {
        foreach (var range in ranges)
        {
            var grain = grains.GetGrain<IKeyRangeGrain>(KeyRangeGrainKey.Of(term, range));
            _requests.Add((grain, Request(grain)));
        }

        var granted = Task.WhenAll(_requests.Select(static request => request.Granted));
        if (abandoned is not null && await Task.WhenAny(granted, abandoned) != granted)
        {
            throw new RetryException(RetryReason.RangesChanged);
        }

        await granted;
        if (!latches.TryPin(_id))
        {
            throw new RetryException(RetryReason.RangesChanged);
        }
    }

    public async ValueTask DisposeAsync()
    {
        // A range that misses its release, because it is deactivating, resumes when it finds the latch closed.
        latches.Close(_id);
        await Task.WhenAll(_requests.Select(request => Release(request.Range, request.Granted))).ConfigureAwait(IgnoringFailure);
    }

    private async Task Request(IKeyRangeGrain range)
    {
        await range.Latch(_id, CancellationToken.None);
        latches.Extend(_id, lifetime);
    }

    private async Task Release(IKeyRangeGrain range, Task granted)
    {
        await granted.ConfigureAwait(IgnoringFailure);
        await range.Release(_id);
    }
}
