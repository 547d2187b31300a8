namespace Granary.Client;

/// <summary>Retries a request until the server responds, for callers that would otherwise lose their state or queue position.</summary>
internal static class Retry
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(50);

    /// <param name="request">An idempotent request.</param>
    /// <param name="cancellationToken">A token that cancels the retries.</param>
    public static async Task<T> UntilResponse<T>(Func<Task<T>> request, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await request().ConfigureAwait(false);
            }
            catch (GranaryException exception) when (exception.MayHaveHappened || exception.IsTransient)
            {
                await Task.Delay(Interval, cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
