namespace Granary.Client;

/// <summary>Retries a request until the server responds, for callers that would otherwise lose their state or queue position.</summary>
internal static class Persistence
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <param name="ask">An idempotent request.</param>
    /// <param name="cancellationToken">A token that cancels the retries.</param>
    public static async Task<T> UntilAnswered<T>(Func<Task<T>> ask, CancellationToken cancellationToken)
    {
        while (true)
        {
            try
            {
                return await ask().ConfigureAwait(false);
            }
            catch (GranaryException exception) when (exception.MayHaveHappened || exception.IsPassing)
            {
                await Task.Delay(Pause, cancellationToken).ConfigureAwait(false);
            }
        }
    }
}
