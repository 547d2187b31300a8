using Granary.Client.Connections;

namespace Granary.Orleans;

/// <summary>Repeats a step of background work until it is canceled. A failure is reported, and delays the next attempt.</summary>
/// <param name="Report">Receives each failure, except those after the cancellation.</param>
internal sealed record WorkerLoop(Action<Exception> Report)
{
    /// <summary>The pause after a step that has succeeded.</summary>
    public TimeSpan Interval { get; init; }

    public Backoff Retries { get; init; } = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(1));

    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Completes without an exception when it is canceled.</summary>
    public async Task Run(Func<CancellationToken, Task> step, CancellationToken stopping)
    {
        var failures = 0;
        while (!stopping.IsCancellationRequested)
        {
            var start = Time.GetTimestamp();
            try
            {
                await step(stopping);
                failures = 0;
            }
            catch (Exception) when (stopping.IsCancellationRequested)
            {
                return;
            }
            catch (Exception exception)
            {
                // A watch only ever ends by a failure. One that has lasted does not continue a series of them.
                var hasLasted = Time.GetElapsedTime(start) > Retries.Longest;
                failures = hasLasted ? 1 : failures + 1;
                Report(exception);
            }

            var pause = failures == 0 ? Interval : Retries.After(failures);
            await Task.Delay(pause, Time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }
}
