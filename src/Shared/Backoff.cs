// Granary.Client compiles this file too, so that it depends on no part of the server.
#if GRANARY_CLIENT
namespace Granary.Client.Connections;
#else
namespace Granary.Platform;
#endif

/// <summary>The delays between the attempts of an operation, which double from the first up to the longest.</summary>
#if GRANARY_CLIENT
internal
#else
public
#endif
readonly record struct Backoff(TimeSpan First, TimeSpan Longest)
{
    /// <summary>The delay after a number of consecutive failures, which is at least 1.</summary>
    public TimeSpan After(int failures) => new((long)Math.Min(First.Ticks * Math.Pow(2, failures - 1), Longest.Ticks));

    /// <summary>The delay that follows another; the first one follows zero.</summary>
    public TimeSpan Next(TimeSpan previous) => TimeSpan.FromTicks(Math.Clamp(2 * previous.Ticks, First.Ticks, Longest.Ticks));

    /// <summary>Runs an operation until it succeeds, or throws an exception that <paramref name="shouldRetry"/> rejects.</summary>
    /// <remarks>Every attempt runs on the caller's scheduler, which may be a grain's.</remarks>
    public async Task<T> Retry<T, TException>(
        Func<Task<T>> operation, Func<TException, bool> shouldRetry, TimeProvider time, CancellationToken cancellationToken)
        where TException : Exception
    {
        for (var failures = 1; ; failures++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await operation().ConfigureAwait(true);
            }
            catch (TException exception) when (shouldRetry(exception))
            {
                await Task.Delay(After(failures), time, cancellationToken).ConfigureAwait(true);
            }
        }
    }
}
