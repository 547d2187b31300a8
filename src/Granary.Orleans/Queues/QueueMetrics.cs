using System.Collections.Concurrent;
using System.Diagnostics.Metrics;

namespace Granary.Orleans.Queues;

/// <summary>The metrics of all queue stream providers in a process.</summary>
internal sealed class QueueMetrics
{
    private readonly ConcurrentDictionary<IObservedQueue, KeyValuePair<string, object?>[]> _owned = new();
    private readonly Counter<long> _rejections;
    private readonly Counter<long> _failures;
    private readonly Counter<long> _deadLetters;

    public QueueMetrics(IMeterFactory meters)
    {
        var meter = meters.Create("Granary.Orleans");
        _rejections = meter.CreateCounter<long>("granary.queue.rejections", "{write}", "Writes that a full queue has rejected.");
        _failures = meter.CreateCounter<long>("granary.queue.failures", "{attempt}", "Attempts to deliver that have failed.");
        _deadLetters = meter.CreateCounter<long>("granary.queue.dead_letters", "{letter}", "Deliveries that have become dead letters.");
        meter.CreateObservableGauge("granary.queue.backlog", Backlogs, "By", "The undelivered items of each queue that this silo reads.");
        meter.CreateObservableGauge(
            "granary.queue.oldest_item_age", Ages, "s", "The age of the oldest undelivered item of each queue that this silo reads.");
    }

    public void Observe(IObservedQueue observed, string provider, int queue) => _owned[observed] = [Tag(provider), new("queue", queue)];

    public void Forget(IObservedQueue observed) => _owned.TryRemove(observed, out _);

    public void CountRejection(string provider) => _rejections.Add(1, Tag(provider));

    public void CountFailure(string provider) => _failures.Add(1, Tag(provider));

    public void CountDeadLetter(string provider) => _deadLetters.Add(1, Tag(provider));

    private static KeyValuePair<string, object?> Tag(string provider) => new("provider", provider);

    private IEnumerable<Measurement<long>> Backlogs() =>
        _owned.Select(static one => new Measurement<long>(one.Key.BacklogBytes, one.Value));

    // The producer's clock may be ahead.
    private IEnumerable<Measurement<double>> Ages() => _owned.Select(static one =>
    {
        var age = DateTimeOffset.UtcNow - one.Key.OldestItemTime;
        return new Measurement<double>(Math.Max(0, age.GetValueOrDefault().TotalSeconds), one.Value);
    });
}

/// <summary>A queue that this silo reads. Any thread may read its properties.</summary>
internal interface IObservedQueue
{
    long BacklogBytes { get; }

    /// <summary>Null if the queue is empty.</summary>
    DateTimeOffset? OldestItemTime { get; }
}
