using System.Diagnostics.Metrics;
using Granary.Grains.KeyRanges;

namespace Granary.Grains.Watches;

/// <summary>What the watch hub measures.</summary>
public sealed class WatchMetrics
{
    public WatchMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(KeyRangeMetrics.MeterName);
        Streams = meter.CreateUpDownCounter<int>("granary.watch.streams", description: "Watch streams that are open.");
        Watchers = meter.CreateUpDownCounter<int>("granary.watch.watchers", description: "Watchers, whatever their state.");
        Behind = meter.CreateUpDownCounter<int>("granary.watch.watchers.behind", description: "Watchers that are not in the live group.");
        Synced = meter.CreateUpDownCounter<int>("granary.watch.watchers.synced", description: "Watchers that get events as they are committed.");
        Unsynced = meter.CreateUpDownCounter<int>("granary.watch.watchers.unsynced", description: "Watchers that are being caught up from history.");
        Stalled = meter.CreateUpDownCounter<int>("granary.watch.watchers.stalled", description: "Watchers behind whose client does not read.");
        Events = meter.CreateCounter<long>("granary.watch.events", description: "Events handed to watchers.");
        FellBehind = meter.CreateCounter<int>("granary.watch.fell_behind", description: "Times that a watcher left the live group because its client did not read.");
        Compacted = meter.CreateCounter<int>("granary.watch.compacted", description: "Watchers that were canceled because what they needed next was compacted.");
        Gaps = meter.CreateCounter<long>("granary.watch.gaps", description: "Revisions that the stream did not deliver and that were read from history.");
    }

    internal UpDownCounter<int> Streams { get; }

    internal UpDownCounter<int> Watchers { get; }

    internal UpDownCounter<int> Behind { get; }

    internal UpDownCounter<int> Synced { get; }

    internal UpDownCounter<int> Unsynced { get; }

    internal UpDownCounter<int> Stalled { get; }

    internal Counter<long> Events { get; }

    internal Counter<int> FellBehind { get; }

    internal Counter<int> Compacted { get; }

    internal Counter<long> Gaps { get; }
}
