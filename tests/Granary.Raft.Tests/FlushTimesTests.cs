using Granary.Replication.Raft.Log;

namespace Granary.Raft.Tests;

public sealed class FlushTimesTests
{
    [Theory]
    [InlineData(null, 1, 1, 1, 1, 5000)]
    [InlineData(null, 20, 20, 20, 20, 5000)]
    [InlineData(null, 1, 1, 900, 900, 900)]
    [InlineData(null, 900, 900, 1, 20, 20, 20, 20, 20)]
    [InlineData(250.0, 1, 300, 250, 300, 300, 300)]
    public void A_disk_is_slow_only_after_many_slow_flushes_in_a_row(double? fastest, params int[] milliseconds)
    {
        var times = new FlushTimes();
        Array.ForEach(milliseconds, one => times.Record(TimeSpan.FromMilliseconds(one)));
        Assert.Equal(fastest, times.FastestIfSlowFor(TimeSpan.FromSeconds(1))?.TotalMilliseconds);
    }
}
