namespace Granary.Platform;

/// <summary>The delays between the attempts of an operation, which double from the first up to the longest.</summary>
public readonly record struct Backoff(TimeSpan First, TimeSpan Longest)
{
    /// <summary>The delay after a number of consecutive failures, which is at least 1.</summary>
    public TimeSpan After(int failures) => new((long)Math.Min(First.Ticks * Math.Pow(2, failures - 1), Longest.Ticks));

    /// <summary>Runs an operation until it succeeds, or throws an exception that <paramref name="shouldRetry"/> rejects.</summary>
    public async Task<T> Retry<T, TException>(
        Func<Task<T>> operation, Func<TException, bool> shouldRetry, TimeProvider time, CancellationToken cancellationToken)
        where TException : Exception
    {
        for (var failures = 1; ; failures++)
        {
            cancellationToken.ThrowIfCancellationRequested();
            try
            {
                return await operation();
            }
            catch (TException exception) when (shouldRetry(exception))
            {
                await Task.Delay(After(failures), time, cancellationToken);
            }
        }
    }
}
