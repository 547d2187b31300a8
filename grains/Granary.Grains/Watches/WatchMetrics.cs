using System.Diagnostics.Metrics;
using Granary.Grains.KeyRanges;

namespace Granary.Grains.Watches;

/// <summary>The metrics of the watch hub.</summary>
public sealed class WatchMetrics
{
    public WatchMetrics(IMeterFactory meters)
    {
        var meter = meters.Create(KeyRangeMetrics.MeterName);
        Streams = meter.CreateUpDownCounter<int>("granary.watch.streams", description: "Open watch streams.");
        Watchers = meter.CreateUpDownCounter<int>("granary.watch.watchers", description: "Watchers in any state.");
        Behind = meter.CreateUpDownCounter<int>("granary.watch.watchers.behind", description: "Lagging watchers, whether catching up or stalled.");
        Synced = meter.CreateUpDownCounter<int>("granary.watch.watchers.synced", description: "Watchers that receive events as they are committed.");
        Unsynced = meter.CreateUpDownCounter<int>("granary.watch.watchers.unsynced", description: "Watchers that are catching up from history.");
        Stalled = meter.CreateUpDownCounter<int>("granary.watch.watchers.stalled", description: "Lagging watchers whose client is not reading.");
        Events = meter.CreateCounter<long>("granary.watch.events", description: "Events delivered to watchers.");
        FellBehind = meter.CreateCounter<int>("granary.watch.fell_behind", description: "Times that a watcher started to lag because its client was not reading.");
        Compacted = meter.CreateCounter<int>("granary.watch.compacted", description: "Watchers canceled because their next revision was compacted.");
        Gaps = meter.CreateCounter<long>("granary.watch.gaps", description: "Revisions that the commit stream skipped and that were read from history.");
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
