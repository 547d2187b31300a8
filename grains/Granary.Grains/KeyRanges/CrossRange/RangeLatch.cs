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

    private readonly List<(IKeyRangeGrain Range, Task Granted)> _requests = [];
    private TimeSpan _lifetime = lifetime;
    private Guid _id;

    /// <param name="ranges">The ranges to pause.</param>
    /// <param name="abandoned">Completes when the holder no longer needs the latch; null if it always does.</param>
    /// <exception cref="RetryException">The latch was abandoned before it had all ranges.</exception>
    public async Task Acquire(RangeId[] ranges, Task? abandoned)
    {
        while (!await TryAcquire(ranges, abandoned))
        {
            // With the same lifetime, a range whose batches all take longer would make every attempt expire.
            _lifetime *= 2;
            await ReleaseAll();
        }
    }

    public async ValueTask DisposeAsync() => await ReleaseAll();

    /// <summary>Returns false if the latch expired before it had all ranges.</summary>
    private async Task<bool> TryAcquire(RangeId[] ranges, Task? abandoned)
    {
        _id = latches.Open(_lifetime);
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
        return latches.TryPin(_id);
    }

    private async Task ReleaseAll()
    {
        // A range that misses its release, because it is deactivating, resumes when it finds the latch closed.
        latches.Close(_id);
        await Task.WhenAll(_requests.Select(request => Release(request.Range, request.Granted))).ConfigureAwait(IgnoringFailure);
        _requests.Clear();
    }

    private async Task Request(IKeyRangeGrain range)
    {
        await range.Latch(_id, CancellationToken.None);
        latches.Extend(_id, _lifetime);
    }

    private async Task Release(IKeyRangeGrain range, Task granted)
    {
        await granted.ConfigureAwait(IgnoringFailure);
        await range.Release(_id);
    }
}
