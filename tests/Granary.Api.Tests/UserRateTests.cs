using Granary.Api.Traffic;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Api.Tests;

public sealed class UserRateTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly TokenBucket _bucket = new();

    [Fact]
    public void A_bucket_refills_by_the_servers_clock_up_to_one_second_of_requests()
    {
        Assert.Equal(8, Admitted(perSecond: 8));
        _time.Advance(TimeSpan.FromMilliseconds(250));
        Assert.Equal(2, Admitted(perSecond: 8));
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Equal(8, Admitted(perSecond: 8));
    }

    [Fact]
    public void A_changed_rate_grants_no_new_burst() => Assert.Equal((8, 0), (Admitted(perSecond: 8), Admitted(perSecond: 4)));

    private int Admitted(long perSecond) => Enumerable.Range(0, 100).Count(_ => _bucket.TryTake(perSecond, _time));
}
