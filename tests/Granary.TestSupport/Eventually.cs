using System.Diagnostics;

namespace Granary.TestSupport;

/// <summary>Polls for a condition, so that tests need no fixed delays.</summary>
public static class Eventually
{
    public static async Task Holds(string what, Func<Task<bool>> condition, TimeSpan deadline, CancellationToken cancellationToken)
    {
        var start = Stopwatch.GetTimestamp();
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(10));
        while (true)
        {
            var check = condition();
            var isRequest = !check.IsCompleted;
            if (await check)
            {
                return;
            }

            var elapsed = Stopwatch.GetElapsedTime(start);
            if (elapsed > deadline)
            {
                throw new TimeoutException($"Not within {deadline.TotalSeconds} s: {what}.");
            }

            // A request takes CPU time from the server that the test waits for, so a long wait sends fewer.
            if (isRequest)
            {
                await Task.Delay(TimeSpan.FromMilliseconds(Math.Min(elapsed.TotalMilliseconds / 10, 100)), cancellationToken);
            }

            await timer.WaitForNextTickAsync(cancellationToken);
        }
    }
}
