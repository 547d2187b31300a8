namespace Granary.Replication;

/// <summary>
/// The system clock, with timers that fire on the nearest tick of a process-wide grid of 100 ms. Waking the timer thread and a worker costs
/// far more than a typical poll, so the polls of an idle member use this clock and share their wake-ups.
/// </summary>
/// <remarks>A timer can be early or late by half a tick, so it must not guard a deadline. Waits below one tick are exact.</remarks>
public sealed class CoarseClock : TimeProvider
{
    public static readonly CoarseClock Instance = new(System, static () => Environment.TickCount64);

    private const long TickMilliseconds = 100;

    private readonly TimeProvider _exact;
    private readonly Func<long> _nowMilliseconds;

    /// <param name="exact">The source of the timers.</param>
    /// <param name="nowMilliseconds">The time from which those timers count.</param>
    internal CoarseClock(TimeProvider exact, Func<long> nowMilliseconds)
    {
        _exact = exact;
        _nowMilliseconds = nowMilliseconds;
    }

    /// <summary>Replaces the system clock, and leaves a simulated one as it is.</summary>
    public static TimeProvider For(TimeProvider time) => time == System ? Instance : time;

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new GridTimer(this, callback, state);
        timer.Change(dueTime, period);
        return timer;
    }

    private TimeSpan Round(TimeSpan dueTime)
    {
        // A very long time stays as it is too, because rounding could exceed a timer's maximum.
        if (dueTime.TotalMilliseconds is < TickMilliseconds or > int.MaxValue)
        {
            return dueTime;
        }

        var now = _nowMilliseconds();
        var ticks = (now + (long)dueTime.TotalMilliseconds + (TickMilliseconds / 2)) / TickMilliseconds;
        return TimeSpan.FromMilliseconds((ticks * TickMilliseconds) - now);
    }

    // It restarts itself for each period, because a periodic system timer leaves the grid after a stall.
    private sealed class GridTimer : ITimer
    {
        private readonly Lock _gate = new();
        private readonly CoarseClock _clock;
        private readonly TimerCallback _callback;
        private readonly ITimer _timer;
        private TimeSpan _period;

        public GridTimer(CoarseClock clock, TimerCallback callback, object? state)
        {
            _clock = clock;
            _callback = callback;
            _timer = clock._exact.CreateTimer(OnDue, state, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (_gate)
            {
                _period = dueTime == Timeout.InfiniteTimeSpan ? dueTime : period;
                return _timer.Change(_clock.Round(dueTime), Timeout.InfiniteTimeSpan);
            }
        }

        public void Dispose() => _timer.Dispose();

        public ValueTask DisposeAsync() => _timer.DisposeAsync();

        private void OnDue(object? state)
        {
            lock (_gate)
            {
                if (_period > TimeSpan.Zero)
                {
                    _timer.Change(_clock.Round(_period), Timeout.InfiniteTimeSpan);
                }
            }

            _callback(state);
        }
    }
}
