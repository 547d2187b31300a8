using System.Collections.Concurrent;
using Granary.Api.Calls;
using Granary.Api.Identity;
using Granary.Api.Traffic;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Limits;
using Granary.Storage.Replicas;

namespace Granary.Api.Pipeline;

/// <summary>Enforces the request rates of users on this member. A user may use one second's requests in a burst.</summary>
internal sealed class UserRates(Replica replica, Callers callers, TimeProvider time)
{
    private const int MaxDelayed = 10_000;

    // A client that retries immediately would otherwise use as much CPU as one without a limit.
    private static readonly TimeSpan RejectionDelay = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<string, TokenBucket> _buckets = new();
    private LimitSet _limits = LimitSet.Empty;
    private int _delayed;

    /// <summary>Counts a call against its user's rate. Returns false if the call must be rejected.</summary>
    public bool TryAdmit(CallContext call)
    {
        var limits = replica.State.Limits;
        if (!ReferenceEquals(limits, _limits))
        {
            _limits = limits;
            foreach (var removed in _buckets.Keys.Where(user => !limits.Rates.ContainsKey(user)))
            {
                _buckets.TryRemove(removed, out _);
            }
        }

        return limits.Rates.IsEmpty || callers.NameOf(call) is not { } user || !limits.Rates.TryGetValue(user, out var limit)
            || _buckets.GetOrAdd(user, static _ => new TokenBucket()).TryTake(limit.MaxRequestsPerSecond, time);
    }

    /// <summary>Returns the error for a call that was not admitted, after a delay.</summary>
    public async Task<EtcdException> Reject(CallContext call)
    {
        if (Interlocked.Increment(ref _delayed) <= MaxDelayed)
        {
            await Task.Delay(RejectionDelay, call.CancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        Interlocked.Decrement(ref _delayed);
        return new EtcdException(EtcdError.TooManyRequests);
    }
}
