using Granary.Client;

namespace Granary.Samples.RateLimiter;

/// <summary>
/// Allows a fixed number of permits per time window. Each permit is a key whose lease expires after the window, so the limiter needs no
/// counter, no cleanup and no synchronized clocks, and it is unaffected by processes that start, stop or crash.
/// </summary>
internal sealed class LeaseRateLimiter(IGranaryClient client, int permits, TimeSpan window)
{
    /// <summary>Acquires a permit. Returns null if none is free.</summary>
    public async Task<int?> TryAcquire(string caller, CancellationToken cancellationToken)
    {
        var prefix = $"samples/permits/{caller}/";
        var taken = await client.RangeAsync(KeyRange.Prefix(prefix), new RangeOptions { KeysOnly = true }, cancellationToken);
        var free = Enumerable.Range(1, permits).Except(taken.KeyValues.Select(pair => int.Parse(pair.Key.ToString()[prefix.Length..]))).ToList();
        if (free.Count == 0)
        {
            return null;
        }

        // If two requests race for the same permit, the loser tries the next one.
        var lease = await client.GrantExpiringLeaseAsync(window, cancellationToken);
        foreach (var permit in free)
        {
            var key = $"{prefix}{permit}";
            var acquired = await client.Txn().If(When.IsMissing(key)).Then(Op.Put(key, default, new PutOptions { LeaseId = lease })).CommitAsync(cancellationToken);
            if (acquired.HasSucceeded)
            {
                return permit;
            }
        }

        await client.RevokeLeaseAsync(lease, cancellationToken);
        return null;
    }
}
