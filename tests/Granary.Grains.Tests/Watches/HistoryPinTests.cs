using Granary.Storage.Replicas;
using Microsoft.Extensions.Time.Testing;

namespace Granary.Grains.Tests.Watches;

/// <summary>How long a pending catch-up pins compacted history.</summary>
public sealed class HistoryPinTests
{
    private static readonly TimeSpan PinTimeout = TimeSpan.FromSeconds(10);

    private readonly FakeTimeProvider _time = new();

    [Fact]
    public void A_stalled_pinning_watcher_does_not_block_compaction()
    {
        var pin = new HistoryPin(_time);
        for (var position = 10L; position < 14; position++)
        {
            pin.Update(position, pinned: 5, steps: 0);
            Assert.False(pin.TryRemove(8));
            _time.Advance(PinTimeout / 4);
        }

        Assert.True(pin.TryRemove(8));
        Assert.False(pin.IsKept(8));
    }

    [Fact]
    public void Compaction_waits_for_a_pinning_watcher_that_makes_progress()
    {
        var pin = new HistoryPin(_time);
        for (var step = 0; step < 20; step++)
        {
            pin.Update(position: 10, pinned: 5, step);
            Assert.False(pin.TryRemove(8));
            _time.Advance(PinTimeout / 2);
        }

        pin.Update(position: 10, pinned: 9, steps: 20);
        Assert.True(pin.TryRemove(8));
    }

    [Fact]
    public void On_a_nearly_full_disk_each_pin_lasts_ten_seconds_despite_progress()
    {
        var pin = new HistoryPin(_time) { HasSpace = () => false };
        foreach (var revision in new[] { 10, 20 })
        {
            for (var step = 0; step < 4; step++)
            {
                pin.Update(position: 30, pinned: revision - 5 + step, step);
                Assert.False(pin.TryRemove(revision));
                _time.Advance(PinTimeout / 4);
            }

            pin.Update(position: 30, pinned: revision - 1, steps: 4);
            Assert.True(pin.TryRemove(revision));
            pin.Update(position: 30, pinned: null, steps: 4);
        }
    }

    [Fact]
    public void Progress_extends_a_pin_again_once_the_disk_has_space()
    {
        var pin = new HistoryPin(_time);
        for (var step = 0; step < 20; step++)
        {
            pin.HasSpace = () => step % 2 == 0;
            pin.Update(position: 10, pinned: 5, step);
            Assert.False(pin.TryRemove(8));
            _time.Advance(PinTimeout / 4);
        }
    }

    [Fact]
    public void Compaction_waits_for_undelivered_revisions_while_delivery_advances()
    {
        var pin = new HistoryPin(_time);
        for (var position = 1L; position < 8; position++)
        {
            pin.Update(position, pinned: null, steps: 0);
            Assert.False(pin.TryRemove(8));
            _time.Advance(PinTimeout / 2);
        }

        _time.Advance(PinTimeout);
        Assert.True(pin.TryRemove(8));
    }
}
