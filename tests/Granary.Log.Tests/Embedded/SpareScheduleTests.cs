using Granary.Log.Segments;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Log.Tests.Embedded;

public sealed class SpareScheduleTests
{
    [Theory]
    [InlineData(64, 1, 1)]
    [InlineData(64, 10, 10)]
    [InlineData(64, int.MaxValue, 49)]
    [InlineData(4, int.MaxValue, 1)]
    public void A_segment_is_due_when_a_burst_starts_or_little_space_is_left(int segmentMebibytes, int burstAt, int dueAt)
    {
        var time = new FakeTimeProvider();
        var schedule = new SpareSchedule(new SegmentLogOptions { Directory = "log", SpareLeadTime = TimeSpan.FromSeconds(20) }, time);

        for (var segment = 0; segment < 2; segment++)
        {
            schedule.BeginSegment();
            Assert.Equal(dueAt, Enumerable.Range(1, segmentMebibytes).First(used =>
            {
                time.Advance(TimeSpan.FromMilliseconds(used >= burstAt ? 50 : 3000));
                return schedule.IsDue(used << 20, segmentMebibytes << 20);
            }));
        }
    }
}
