using Granary.Platform;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Replication.Tests;

public sealed class MessageThrottleTests
{
    [Fact]
    public void A_period_starts_with_its_first_message_and_the_next_reports_the_suppressed_ones()
    {
        var time = new FakeTimeProvider();
        var throttle = new MessageThrottle(time, TimeSpan.FromSeconds(5));
        time.Advance(TimeSpan.FromSeconds(4));
        Assert.True(throttle.TryPass());
        Assert.False(throttle.TryPass());
        time.Advance(TimeSpan.FromSeconds(4));
        Assert.False(throttle.TryPass());
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.True(throttle.TryPass(out var suffix));
        Assert.Equal(" (2 similar messages were suppressed)", suffix);
    }
}
