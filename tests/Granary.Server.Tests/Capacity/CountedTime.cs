using Granary.TestSupport;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.Capacity;

/// <summary>A fake clock that detects when the service starts its next wait.</summary>
internal sealed class CountedTime : FakeTimeProvider
{
    private int _waits;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = base.CreateTimer(callback, state, dueTime, period);
        Interlocked.Increment(ref _waits);
        return timer;
    }

    /// <summary>Starts the service, and returns when its first wait has begun. A service starts its work on another thread.</summary>
    public Task FirstWait(Func<CancellationToken, Task> start) => NextWait(() => start(Cancellation));

    /// <summary>Advances to the end of a wait, and returns when the due work is done and the next wait has begun.</summary>
    public Task Tick(TimeSpan by) => NextWait(() =>
    {
        Advance(by);
        return Task.CompletedTask;
    });

    private async Task NextWait(Func<Task> cause)
    {
        var before = Volatile.Read(ref _waits);
        await cause();
        await Eventually.Holds("it waits again", () => Task.FromResult(Volatile.Read(ref _waits) > before), Generous, Cancellation);
    }
}
