using System.Diagnostics.CodeAnalysis;
using Granary.Mvcc.Errors;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges.Batches;

/// <summary>
/// The bulk deletions of one range: queued, being evaluated in the background, or evaluated and waiting to be committed. Only the range's
/// grain uses it, on its scheduler.
/// </summary>
/// <param name="replica">The replica on which deletions are evaluated.</param>
/// <param name="listedDeletions">The most keys that a deletion lists individually. A larger one becomes a single bulk change.</param>
/// <param name="whenEvaluated">Called when a deletion is ready to be committed.</param>
internal sealed class BulkDeletionQueue(Replica replica, int listedDeletions, Action whenEvaluated)
{
    // Each evaluation occupies a CPU.
    private const int MaxEvaluating = 2;

    // The maximum queue length. Further deletions are rejected.
    private const int MaxUnevaluated = 64;

    private readonly Queue<PendingWrite> _unevaluated = new();
    private readonly List<BulkDeletionWrite> _evaluating = [];
    private readonly Queue<BulkDeletionWrite> _evaluated = new();

    // Completes when the replica can accept another bulk deletion.
    private Task _space = Task.CompletedTask;

    // Once set, new deletions fail with it.
    private Exception? _stopped;

    /// <summary>Whether a deletion is ready to be committed.</summary>
    public bool HasEvaluated => _evaluated.Count > 0;

    /// <summary>Completes when all evaluations that have started are finished.</summary>
    public Task Evaluations { get; private set; } = Task.CompletedTask;

    /// <summary>Takes the next deletion that is ready to be committed.</summary>
    public bool TryTake([NotNullWhen(true)] out BulkDeletionWrite? deletion) => _evaluated.TryDequeue(out deletion);

    /// <summary>Checks the deletions in progress against a commit, and queues those that it has left for evaluation.</summary>
    public void OnCommit(BatchResult result)
    {
        if (result.Committed is { } written && _evaluating.Count + _evaluated.Count > 0)
        {
            foreach (var deletion in _evaluating.Concat(_evaluated))
            {
                deletion.CheckOverlap(written);
            }
        }

        foreach (var write in result.BulkDeletions)
        {
            Add(write);
        }
    }

    /// <summary>Checks the deletions in progress against the replica's history, for writes that did not pass through this grain.</summary>
    public void CheckAgainstHistory()
    {
        if (_evaluating.Count + _evaluated.Count > 0)
        {
            using var now = replica.View();
            foreach (var deletion in _evaluating.Concat(_evaluated))
            {
                deletion.CheckOverlap(now);
            }
        }
    }

    /// <summary>Fails the queued deletions. Evaluations in progress run to completion.</summary>
    public void Stop(Exception reason)
    {
        _stopped = reason;
        while (_unevaluated.TryDequeue(out var write))
        {
            write.Fail(reason);
        }
    }

    /// <summary>Queues a deletion for evaluation, or fails it if the queue is full or stopping.</summary>
    private void Add(PendingWrite write)
    {
        if (_stopped is not null)
        {
            write.Fail(_stopped);
        }
        else if (_unevaluated.Count < MaxUnevaluated)
        {
            _unevaluated.Enqueue(write);
            Evaluate();
        }
        else
        {
            write.Fail(new EtcdException(EtcdError.TooManyRequests));
        }
    }

    /// <summary>Starts evaluating queued deletions, up to the concurrency limit.</summary>
    private void Evaluate()
    {
        if (_unevaluated.Count == 0 || !_space.IsCompleted)
        {
            return;
        }

        var space = replica.WaitForSpace();
        if (!space.IsCompleted)
        {
            _space = EvaluateAfter(space);
            return;
        }

        while (_evaluating.Count < MaxEvaluating && _unevaluated.TryDequeue(out var write))
        {
            var deletion = new BulkDeletionWrite(write, replica.View(), listedDeletions);
            _evaluating.Add(deletion);
            Evaluations = Task.WhenAll(Evaluations, Evaluate(deletion));
        }
    }

    private async Task EvaluateAfter(Task space)
    {
        await space;
        _space = Task.CompletedTask;
        Evaluate();
    }

    private async Task Evaluate(BulkDeletionWrite deletion)
    {
        // Always yields: this is called from the grain's pump, which must not be re-entered.
        await deletion.Evaluate().ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _evaluating.Remove(deletion);
        _evaluated.Enqueue(deletion);
        Evaluate();
        whenEvaluated();
    }
}
