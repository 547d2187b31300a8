using Granary.Hosting.Erasure;

namespace Granary.Server.Tests.Capacity;

/// <summary>When the members of a cluster defragment automatically, minute by minute.</summary>
public sealed class DefragmentationScheduleTests
{
    private const int Interval = 12 * 60;

    private static readonly DateTimeOffset Start = new(2030, 1, 31, 9, 17, 0, TimeSpan.Zero);

    [Fact]
    public void Each_member_defragments_once_in_an_interval_at_a_time_of_its_own()
    {
        var all = Enumerable.Range(0, 3).SelectMany(static rank => Runs(rank, 2 * Interval)).Order().ToList();

        Assert.Equal(6, all.Count);
        Assert.All(all.Zip(all.Skip(1)), static pair => Assert.Equal(Interval / 3, pair.Second - pair.First));
    }

    [Fact]
    public void Nothing_is_rewritten_again_until_a_compaction_has_removed_something() =>
        Assert.Single(Runs(rank: 0, 4 * Interval, removalRevisionAt: static _ => 7));

    [Fact]
    public void After_an_outage_the_members_take_their_missed_turns_one_after_the_other()
    {
        const int Back = (3 * Interval) + 100;

        var first = Enumerable.Range(0, 3).Select(static rank => Runs(rank, Back + 60, isUp: static minute => minute >= Back)[0] - Back);

        Assert.Equal([5, 10, 15], first);
    }

    [Fact]
    public void A_member_that_is_up_for_a_minute_at_a_time_still_defragments_in_each_interval() =>
        Assert.InRange(Runs(rank: 2, 4 * Interval, isUp: static minute => minute % 50 == 0).Count, 3, 4);

    [Fact]
    public void A_failed_defragmentation_is_retried_every_hour()
    {
        var runs = Runs(rank: 0, 2 * Interval, succeeds: false);

        Assert.Equal([0, 60, 120], runs.Take(3).Select(minute => minute - runs[0]));
    }

    [Fact]
    public void A_clock_that_was_a_year_ahead_does_not_suspend_it() =>
        Assert.NotEmpty(Runs(rank: 0, Interval, initial: new DefragmentationSchedule(-1, Start.AddYears(1))));

    [Theory]
    [InlineData("")]
    [InlineData("1 2")]
    [InlineData("1 x 0")]
    [InlineData("1 9223372036854775807 0")]
    public void A_damaged_file_is_recognized(string text) => Assert.Null(DefragmentationSchedule.Decode(text));

    // The schedule passes through its file's format at every step, so each minute is also a restart.
    private static List<int> Runs(
        int rank, int minutes, Func<int, long>? removalRevisionAt = null, Func<int, bool>? isUp = null, bool succeeds = true,
        DefragmentationSchedule? initial = null)
    {
        var turns = new DefragmentationTurns(TimeSpan.FromMinutes(Interval), ClusterId: 0xfedcba9876543210, rank, Members: 3);
        var schedule = initial ?? new DefragmentationSchedule(-1, Start);
        List<int> runs = [];
        foreach (var minute in Enumerable.Range(1, minutes).Where(isUp ?? (static _ => true)))
        {
            var (now, removal) = (Start.AddMinutes(minute), removalRevisionAt?.Invoke(minute) ?? minute);
            (schedule, var isDue) = DefragmentationSchedule.Decode(schedule.Encode())!.Check(now, turns, removal);
            if (isDue)
            {
                runs.Add(minute);
                schedule = succeeds ? new DefragmentationSchedule(removal, now) : schedule;
            }
        }

        return runs;
    }
}
