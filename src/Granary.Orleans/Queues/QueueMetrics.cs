using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Granary.Orleans.Queues;

/// <summary>The metrics of all queue stream providers in a process.</summary>
internal sealed class QueueMetrics
{
    private readonly ConcurrentDictionary<QueueCache, KeyValuePair<string, object?>[]> _owned = new();
    private readonly Counter<long> _rejections;
    private readonly Counter<long> _deadLetters;

    public QueueMetrics(IMeterFactory meters)
    {
        var meter = meters.Create("Granary.Orleans");
        _rejections = meter.CreateCounter<long>("granary.queue.rejections", "{write}", "Writes that a full queue has rejected.");
        _deadLetters = meter.CreateCounter<long>("granary.queue.dead_letters", "{letter}", "Deliveries that have become dead letters.");
        meter.CreateObservableGauge("granary.queue.backlog", Backlogs, "By", "The undelivered items of each queue that this silo reads.");
    }

    public void Observe(QueueCache cache, string provider, int queue) => _owned[cache] = [Tag(provider), new("queue", queue)];

    public void Forget(QueueCache cache) => _owned.TryRemove(cache, out _);

    public void CountRejection(string provider) => _rejections.Add(1, Tag(provider));

    public void CountDeadLetter(string provider) => _deadLetters.Add(1, Tag(provider));

    private static KeyValuePair<string, object?> Tag(string provider) => new("provider", provider);

    private IEnumerable<Measurement<long>> Backlogs() =>
        _owned.Select(static one => new Measurement<long>(one.Key.BacklogBytes, one.Value));
}
