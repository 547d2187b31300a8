using Google.Protobuf;
using Granary.Grains.Watches;
using Granary.Protos;

namespace Granary.Grains.Tests.Watches;

/// <summary>The memory of a watcher. The whole process is measured, so nothing else may run in it.</summary>
[Collection(Alone)]
public sealed class WatcherMemoryTests
{
    private const string Alone = "alone";

    [Fact]
    public void An_idle_watcher_takes_less_than_a_KiB_in_the_hub()
    {
        const int Watchers = 10_000;
        var hub = new WatchHub(position: 1, NoMetrics.Watches);
        var sendBuffer = new WatchSendBuffer(1 << 20, requiresLeader: false, new WatchBudget(1 << 20));
        var before = GC.GetTotalMemory(forceFullCollection: true);
        for (var i = 0; i < Watchers; i++)
        {
            var key = ByteString.CopyFromUtf8($"key{i}");
            var end = ByteString.CopyFromUtf8(i % 2 == 0 ? "" : $"key{i}0");
            hub.Create(1, sendBuffer, new WatchCreateRequest { Key = key, RangeEnd = end }, 1);
            Assert.True(sendBuffer.TryTake(out _, out _, out _));
        }

        var bytes = (GC.GetTotalMemory(forceFullCollection: true) - before) / Watchers;
        Assert.True(bytes < 1024, $"{bytes} bytes");
        GC.KeepAlive(hub);
    }

    [CollectionDefinition(Alone, DisableParallelization = true)]
    public sealed class Collection;
}
