using Microsoft.Extensions.Time.Testing;

namespace Granary.Replication.Tests;

public sealed class CoarseClockTests
{
    private readonly FakeTimeProvider _time = new(DateTimeOffset.UnixEpoch);

    private long Now => _time.GetUtcNow().ToUnixTimeMilliseconds();

    [Theory]
    [InlineData(30, 100, 100, new long[] { 100, 200, 300, 400 })]
    [InlineData(70, 100, 100, new long[] { 200, 300, 400 })]
    [InlineData(30, 200, -1, new long[] { 200 })]
    [InlineData(30, 99, -1, new long[] { 129 })]
    [InlineData(30, -1, 100, new long[0])]
    public void Timers_of_at_least_a_tick_fire_on_the_grid_until_they_are_disposed(int start, int due, int period, long[] expected)
    {
        List<long> fired = [];
        AdvanceTo(start);
        var clock = new CoarseClock(_time, () => Now);
        using (clock.CreateTimer(_ => fired.Add(Now), null, TimeSpan.FromMilliseconds(due), TimeSpan.FromMilliseconds(period)))
        {
            AdvanceTo(450);
        }

        AdvanceTo(1000);
        Assert.Equal(expected, fired);
    }

    [Fact]
    public void A_system_timer_that_is_restarted_after_its_disposal_does_not_throw()
    {
        var timer = CoarseClock.Instance.CreateTimer(static _ => { }, null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        timer.Dispose();
        Assert.False(timer.Change(TimeSpan.Zero, TimeSpan.Zero));
    }

    private void AdvanceTo(long milliseconds)
    {
        while (Now < milliseconds)
        {
            _time.Advance(TimeSpan.FromMilliseconds(1));
        }
    }
}
