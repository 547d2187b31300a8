using Granary.Grains.KeyRanges.Batches;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Keys;
using Granary.Storage.Replicas;
using Granary.Storage.Replicas.Views;

namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>
/// Gives ranges to one user at a time: a batch of writes across ranges, a bulk deletion, a split or a merge. Only the keyspace grain uses
/// it, on its scheduler.
/// </summary>
/// <remarks>
/// <para>
/// Users of disjoint ranges run concurrently. An entry waits while a running user or an earlier entry needs one of its ranges, so none is
/// overtaken indefinitely. Waiting writes that share ranges then form one batch, with one latch and one commit.
/// </para>
/// <para>
/// So no latch waits for another, and no split or merge takes a range from a running user. The queue only ensures progress. Safety comes
/// from the latches and the sequencer.
/// </para>
/// </remarks>
/// <param name="replica">Provides the current ranges of each entry.</param>
/// <param name="options">The bounds of the queue and of a batch.</param>
/// <param name="commit">Commits or fails every write of a batch, in the given ranges. It must not throw.</param>
internal sealed class CrossRangeQueue(Replica replica, KeyRangeOptions options, Func<List<PendingWrite>, RangeId[], Task> commit)
{
    private readonly List<RangeId[]> _running = [];
    private List<Entry> _waiting = [];
    private long _waitingBytes;

    // The ranges of all running users and waiting entries.
    private readonly HashSet<RangeId> _claimed = [];

    /// <exception cref="EtcdException">The queue is full.</exception>
    public void Add(PendingWrite write)
    {
        var isFull = _waiting.Count >= options.MaxQueuedRequests || _waitingBytes >= options.MaxQueuedBytes;
        EtcdException.ThrowIf(isFull ? EtcdError.TooManyRequests : null);
        var entry = new Entry(view => RangesTouched.Of(write.Request, view), write);
        entry.FindRanges(replica);
        if (_claimed.Overlaps(entry.Ranges))
        {
            Wait(entry);
        }
        else
        {
            Start(new Batch([write], [.. entry.Ranges]));
        }
    }

    /// <summary>Runs work that shares its ranges with no other user.</summary>
    /// <param name="needed">Returns the positions of the ranges in a view's map. It is called again while the work waits.</param>
    /// <param name="work">Receives those ranges.</param>
    public async Task<T> RunAlone<T>(Func<ReplicaView, IEnumerable<int>> needed, Func<RangeId[], Task<T>> work)
    {
        var entry = new Entry(needed, write: null);
        entry.FindRanges(replica);
        if (_claimed.Overlaps(entry.Ranges))
        {
            Wait(entry);
            await entry.Turn.Task;
        }
        else
        {
            Claim(entry.Ranges);
        }

        try
        {
            return await work(entry.Ranges);
        }
        finally
        {
            Release(entry.Ranges);
        }
    }

    private void Wait(Entry entry)
    {
        _waiting.Add(entry);
        _waitingBytes += entry.Write?.SizeBytes ?? 0;
        _claimed.UnionWith(entry.Ranges);
    }

    private void Claim(RangeId[] ranges)
    {
        _running.Add(ranges);
        _claimed.UnionWith(ranges);
    }

    private void Release(RangeId[] ranges)
    {
        _running.Remove(ranges);
        StartWaiting();
    }

    private void Start(Batch batch)
    {
        RangeId[] ranges = [.. batch.Ranges];
        Claim(ranges);
        _ = Run(batch.Writes, ranges);
    }

    private async Task Run(List<PendingWrite> writes, RangeId[] ranges)
    {
        // Always yields, so that the queue is not re-entered.
        await commit(writes, ranges).ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Release(ranges);
    }

    private void StartWaiting()
    {
        var entries = _waiting;
        _waiting = [];
        _waitingBytes = 0;
        _claimed.Clear();
        _running.ForEach(_claimed.UnionWith);
        var ready = new List<Batch>();
        var bytes = 0L;
        foreach (var entry in entries)
        {
            if (entry.Write is { Completion.IsCompleted: true } || !TryUpdateRanges(entry))
            {
                continue;
            }

            if (_claimed.Overlaps(entry.Ranges))
            {
                Wait(entry);
            }
            else if (entry.Write is not { } write)
            {
                StartUnlessBehind(ready, entry);
            }
            else if (bytes > 0 && bytes + write.SizeBytes > options.MaxBatchBytes)
            {
                Wait(entry);
            }
            else
            {
                bytes += write.SizeBytes;
                Join(ready, write, entry.Ranges);
            }
        }

        _waiting.ForEach(entry => _claimed.UnionWith(entry.Ranges));
        ready.ForEach(Start);
    }

    // The map may have changed. The ranges of a revocation also follow its lease's keys, so they are found again before it can start.
    private bool TryUpdateRanges(Entry entry)
    {
        try
        {
            if (!ReferenceEquals(entry.Map, replica.State.Ranges) || !_claimed.Overlaps(entry.Ranges))
            {
                entry.FindRanges(replica);
            }

            return true;
        }
        catch (Exception exception)
        {
            entry.Fail(exception);
            return false;
        }
    }

    private void StartUnlessBehind(List<Batch> ready, Entry entry)
    {
        if (ready.Exists(batch => batch.Ranges.Overlaps(entry.Ranges)))
        {
            // It claims nothing yet, so that later writes can still join the batch for which it must wait anyway.
            _waiting.Add(entry);
        }
        else
        {
            Claim(entry.Ranges);
            entry.Turn.SetResult();
        }
    }

    /// <summary>Adds a write to the batches that share a range with it, which thereby become one.</summary>
    private static void Join(List<Batch> batches, PendingWrite write, RangeId[] ranges)
    {
        Batch? joined = null;
        for (var i = batches.Count - 1; i >= 0; i--)
        {
            if (!batches[i].Ranges.Overlaps(ranges))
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

        joined.Writes.Add(write);
        joined.Ranges.UnionWith(ranges);
    }

    /// <summary>A write, or else work that runs alone.</summary>
    private sealed class Entry(Func<ReplicaView, IEnumerable<int>> needed, PendingWrite? write)
    {
        public PendingWrite? Write => write;

        /// <summary>Completes when work that runs alone has its ranges.</summary>
        public TaskCompletionSource Turn => field ??= new(TaskCreationOptions.RunContinuationsAsynchronously);

        public RangeId[] Ranges { get; private set; } = [];

        /// <summary>The map in which the ranges were found.</summary>
        public RangeMap? Map { get; private set; }

        public void FindRanges(Replica replica)
        {
            using var view = replica.View();
            Map = view.State.Ranges!;
            Ranges = [.. needed(view).Select(Map.IdAt)];
        }

        public void Fail(Exception exception)
        {
            if (write is null)
            {
                Turn.SetException(exception);
            }
            else
            {
                write.Fail(exception);
            }
        }
    }

    private sealed record Batch(List<PendingWrite> Writes, HashSet<RangeId> Ranges);
}
