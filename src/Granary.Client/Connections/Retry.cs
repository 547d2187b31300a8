namespace Granary.Client.Connections;

/// <summary>Retries beyond a call's timeout, for callers that would otherwise lose their state or their position in a queue.</summary>
internal static class Retry
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    /// <summary>Repeats an idempotent request until a server has evaluated it.</summary>
    public static Task<T> UntilResponse<T>(Func<Task<T>> request, CancellationToken cancellationToken) =>
        While(
            static failure => failure is { MayHaveHappened: true, Reason: not FailureReason.StoreFull } or { IsTransient: true },
            request,
            cancellationToken);

    /// <summary>Repeats a request while a rate limit rejects it. An outage still fails it.</summary>
    public static Task<T> WhileThrottled<T>(Func<Task<T>> request, CancellationToken cancellationToken) =>
        While(static failure => failure.Reason == FailureReason.TooManyRequests, request, cancellationToken);

    private static async Task<T> While<T>(
        Predicate<GranaryException> isRetryable, Func<Task<T>> request, CancellationToken cancellationToken)
    {
        GranaryException? lastFailure = null;
        while (true)
        {
            try
            {
                return await request().ConfigureAwait(false);
            }
            catch (GranaryException exception) when (isRetryable(exception))
            {
                lastFailure = exception;
            }
            catch (OperationCanceledException) when (lastFailure is not null && cancellationToken.IsCancellationRequested)
            {
                // It is thrown again below, with its cause.
            }

            await Task.Delay(Interval, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            Failures.ThrowIfCanceled(lastFailure, cancellationToken);
        }
    }
}
