using Granary.Orleans.Queues.Readers;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Orleans.Tests.Queues;

public sealed class HandlerPacingTests
{
    private static readonly TimeSpan Period = TimeSpan.FromMilliseconds(100);

    [Theory]
    [InlineData(1, 0)]
    [InlineData(7, 0)]
    [InlineData(20, 40)]
    [InlineData(5000, 100)]
    public void Batches_are_further_apart_the_more_subscriptions_are_busy_and_only_while_they_are(int subscriptions, int milliseconds)
    {
        var time = new FakeTimeProvider();
        var pacing = new HandlerPacing(time);
        for (var subscription = 0; subscription < subscriptions; subscription++)
        {
            // A subscription counts once.
            pacing.Begin(pacing.Begin(lastBatch: 0));
        }

        time.Advance(Period);
        Assert.Equal(TimeSpan.FromMilliseconds(milliseconds), pacing.DelayAfter(time.GetTimestamp()));

        time.Advance(Period);
        Assert.Equal(TimeSpan.Zero, pacing.DelayAfter(time.GetTimestamp()));
    }
}
