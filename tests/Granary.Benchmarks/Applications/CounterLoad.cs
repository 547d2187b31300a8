using System.Diagnostics;

namespace Granary.Benchmarks.Applications;

/// <summary>Adds to counters at a fixed rate through the instances that are ready, and checks the acknowledged values.</summary>
/// <param name="keys">The counters, which get their turns in this order.</param>
internal sealed class CounterLoad(Instance[] instances, long[] keys, int perSecond)
{
    private const int BatchesPerSecond = 20;

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly Dictionary<long, List<(long Count, TimeSpan At)>> _acknowledged =
        keys.ToDictionary(static key => key, static _ => new List<(long, TimeSpan)>());

    public double AcknowledgedPerSecond { get; private set; }

    /// <summary>The longest time between two acknowledged writes of a counter.</summary>
    public TimeSpan LongestPause =>
        _acknowledged.Values.SelectMany(static all => all.Zip(all.Skip(1), static (first, next) => next.At - first.At)).Max();

    /// <summary>Runs until the task has completed.</summary>
    public async Task During(Task work, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1.0 / BatchesPerSecond));
        var batches = keys.Chunk(perSecond / BatchesPerSecond).ToArray();
        var calls = Enumerable.Repeat(Task.CompletedTask, batches.Length).ToArray();
        for (var turn = 0; !work.IsCompleted && await timer.WaitForNextTickAsync(cancellationToken); turn++)
        {
            // A batch waits for its last call, as its grains' callers would.
            var ready = Array.FindAll(instances, static instance => instance.IsReady);
            var index = turn % batches.Length;
            if (ready.Length > 0 && calls[index].IsCompleted)
            {
                calls[index] = Add(ready[turn % ready.Length], batches[index], cancellationToken);
            }
        }

        await Task.WhenAll([work, .. calls]);
        AcknowledgedPerSecond = _acknowledged.Values.Sum(static all => all.Count) / _clock.Elapsed.TotalSeconds;
    }

    /// <summary>Whether each counter has taken a write since a time ago.</summary>
    public bool HaveAllAdvanced(TimeSpan within)
    {
        lock (_acknowledged)
        {
            return _acknowledged.Values.All(all => all.Count > 0 && _clock.Elapsed - all[^1].At < within);
        }
    }

    /// <summary>Returns the acknowledged values that were acknowledged twice, or that exceed the stored one.</summary>
    public async Task<int> CountLost(CancellationToken cancellationToken)
    {
        var lost = 0;
        foreach (var batch in keys.Chunk(1000))
        {
            var stored = await instances.First(static instance => instance.IsReady).Call("get", batch, cancellationToken);
            foreach (var (key, count) in batch.Zip(stored))
            {
                var all = _acknowledged[key];
                lost += all.Count - all.Where(one => one.Count <= count).DistinctBy(static one => one.Count).Count();
            }
        }

        return lost;
    }

    private async Task Add(Instance instance, long[] batch, CancellationToken cancellationToken)
    {
        try
        {
            var counts = await instance.Call("add", batch, cancellationToken);
            lock (_acknowledged)
            {
                foreach (var (key, count) in batch.Zip(counts).Where(static result => result.Second > 0))
                {
                    _acknowledged[key].Add((count, _clock.Elapsed));
                }
            }
        }
        catch (HttpRequestException)
        {
            // The instance has ended.
        }
    }
}
