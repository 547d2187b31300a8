using Granary.Hosting.Metrics;
using Granary.Storage.Stores;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Server.Tests.Observability;

public sealed class CachedStatisticsTests
{
    [Fact]
    public void Store_statistics_are_read_once_per_scrape()
    {
        var asked = 0;
        var time = new FakeTimeProvider();
        var figures = new CachedStatistics(() => new StoreStatistics { SizeBytes = ++asked, KeysCount = 0 }, time);
        for (var i = 0; i < 9; i++)
        {
            Assert.Equal(1, figures.Value.SizeBytes);
            time.Advance(TimeSpan.FromMilliseconds(10));
        }

        time.Advance(TimeSpan.FromSeconds(5));
        Assert.Equal(2, figures.Value.SizeBytes);
        Assert.Equal(2, asked);
    }
}
