using Granary.Grains.Watches;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.Watches;

/// <summary>How long compacted history stays for watchers that are owed it.</summary>
public sealed class HistoryPinTests
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(10);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void Who_is_owed_something_and_reads_nothing_holds_up_no_compaction_though_others_are_told_of_new_commits()
    {
        var hold = new HistoryPin(_time);
        for (var position = 10L; position < 14; position++)
        {
            hold.Note(position, pinned: 5, steps: 0);
            Assert.False(hold.TryRemove(8));
            _time.Advance(Patience / 4);
        }

        Assert.True(hold.TryRemove(8));
        Assert.False(hold.IsKept(8));
    }

    [Fact]
    public void Who_gets_on_is_waited_for()
    {
        var hold = new HistoryPin(_time);
        for (var step = 0; step < 20; step++)
        {
            hold.Note(position: 10, pinned: 5, step);
            Assert.False(hold.TryRemove(8));
            _time.Advance(Patience / 2);
        }

        hold.Note(position: 10, pinned: 9, steps: 20);
        Assert.True(hold.TryRemove(8));
    }

    [Fact]
    public void What_is_not_delivered_is_waited_for_as_long_as_something_is()
    {
        var hold = new HistoryPin(_time);
        for (var position = 1L; position < 8; position++)
        {
            hold.Note(position, pinned: null, steps: 0);
            Assert.False(hold.TryRemove(8));
            _time.Advance(Patience / 2);
        }

        _time.Advance(Patience);
        Assert.True(hold.TryRemove(8));
    }
}
