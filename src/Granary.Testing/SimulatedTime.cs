namespace Granary.Testing;

/// <summary>The time of a test's clock, with timers that also fire when their delay has passed in real time.</summary>
/// <remarks>
/// A loop computes its delay and then creates its timer. If the test advances the clock between the two, the timer is due too late, and a fake clock never
/// reaches that time. The real timer bounds the delay. The loops of leases check the clock after every wait, so an early or repeated callback is harmless.
/// </remarks>
internal sealed class SimulatedTime(TimeProvider simulated) : TimeProvider
{
    public override long TimestampFrequency => simulated.TimestampFrequency;

    public override long GetTimestamp() => simulated.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => simulated.GetUtcNow();

    // A fake clock runs callbacks within the call that advances it, where the server must not continue.
    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) => new TimerPair(
        simulated.CreateTimer(_ => ThreadPool.QueueUserWorkItem(callback.Invoke, state), state: null, dueTime, period), System.CreateTimer(callback, state, dueTime, period));

    private sealed class TimerPair(ITimer simulated, ITimer real) : ITimer
    {
        public bool Change(TimeSpan dueTime, TimeSpan period) => simulated.Change(dueTime, period) & real.Change(dueTime, period);

        public void Dispose()
        {
            simulated.Dispose();
            real.Dispose();
        }

        public async ValueTask DisposeAsync()
        {
            await simulated.DisposeAsync().ConfigureAwait(false);
            await real.DisposeAsync().ConfigureAwait(false);
        }
    }
}
