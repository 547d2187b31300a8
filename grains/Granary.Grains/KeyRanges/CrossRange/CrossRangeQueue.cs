using Granary.Grains.KeyRanges.Batches;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;

namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>Groups the writes across ranges into batches. Only the keyspace grain uses it, on its scheduler.</summary>
/// <remarks>
/// Batches on disjoint ranges run concurrently. A write waits while a running batch or an earlier waiting write needs one of its ranges, so none is overtaken
/// indefinitely. Waiting writes that share ranges then form one batch, with one latch and one commit. The grouping only affects speed: the latches provide
/// exclusion, also when the map has changed since a write arrived.
/// </remarks>
/// <param name="options">The bounds of the queue and of a batch.</param>
/// <param name="commit">Commits or fails every write of a batch. It must not throw.</param>
internal sealed class CrossRangeQueue(KeyRangeOptions options, Func<List<PendingWrite>, Task> commit)
{
    private readonly List<Batch> _running = [];
    private List<Entry> _waiting = [];
    private long _waitingBytes;

    // The ranges of all running batches and waiting writes.
    private readonly HashSet<RangeId> _claimed = [];

    /// <exception cref="EtcdException">The queue is full.</exception>
    public void Add(PendingWrite write, RangeId[] ranges)
    {
        EtcdException.ThrowIf(_waiting.Count >= options.MaxQueuedRequests || _waitingBytes >= options.MaxQueuedBytes ? EtcdError.TooManyRequests : null);
        if (_claimed.Overlaps(ranges))
        {
            Wait(new Entry(write, ranges));
        }
        else
        {
            Start(new Batch([write], [.. ranges]));
        }
    }

    private void Wait(Entry entry)
    {
        _waiting.Add(entry);
        _waitingBytes += entry.Write.SizeBytes;
        _claimed.UnionWith(entry.Ranges);
    }

    private void Start(Batch batch)
    {
        _running.Add(batch);
        _claimed.UnionWith(batch.Ranges);
        _ = Run(batch);
    }

    private async Task Run(Batch batch)
    {
        // Always yields, so that the queue is not re-entered.
        await commit(batch.Writes).ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _running.Remove(batch);
        StartWaiting();
    }

    private void StartWaiting()
    {
        var entries = _waiting;
        _waiting = [];
        _waitingBytes = 0;
        _claimed.Clear();
        _running.ForEach(batch => _claimed.UnionWith(batch.Ranges));
        var ready = new List<Batch>();
        var bytes = 0L;
        foreach (var entry in entries.Where(static entry => !entry.Write.Completion.IsCompleted))
        {
            if (_claimed.Overlaps(entry.Ranges) || (bytes > 0 && bytes + entry.Write.SizeBytes > options.MaxBatchBytes))
            {
                Wait(entry);
            }
            else
            {
                bytes += entry.Write.SizeBytes;
                Join(ready, entry);
            }
        }

        ready.ForEach(Start);
    }

    /// <summary>Adds a write to the batches that share a range with it, which thereby become one.</summary>
    private static void Join(List<Batch> batches, Entry entry)
    {
        Batch? joined = null;
        for (var i = batches.Count - 1; i >= 0; i--)
        {
            if (!batches[i].Ranges.Overlaps(entry.Ranges))
            {
                continue;
            }

            if (joined is null)
            {
                joined = batches[i];
            }
            else
            {
                joined.Writes.AddRange(batches[i].Writes);
                joined.Ranges.UnionWith(batches[i].Ranges);
                batches.RemoveAt(i);
            }
        }

        if (joined is null)
        {
            batches.Add(joined = new Batch([], []));
        }

        joined.Writes.Add(entry.Write);
        joined.Ranges.UnionWith(entry.Ranges);
    }

    private readonly record struct Entry(PendingWrite Write, RangeId[] Ranges);

    private sealed record Batch(List<PendingWrite> Writes, HashSet<RangeId> Ranges);
}
