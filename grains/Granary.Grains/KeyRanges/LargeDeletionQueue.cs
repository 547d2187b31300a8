using System.Diagnostics.CodeAnalysis;
using Granary.Mvcc.Errors;
using Granary.Mvcc.Evaluation;
using Granary.Storage.Replicas;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// The large deletions of one range: queued, being evaluated in the background, or evaluated and waiting to be committed. Only the range's
/// grain uses it, on its scheduler.
/// </summary>
/// <param name="replica">The replica on which deletions are evaluated.</param>
/// <param name="listedDeletions">The most keys that a deletion lists individually. A larger one becomes a single bulk change.</param>
/// <param name="whenDecided">Called when a deletion is ready to be committed.</param>
internal sealed class LargeDeletionQueue(Replica replica, int listedDeletions, Action whenDecided)
{
    // Each evaluation occupies a CPU.
    private const int MaxDeciding = 2;

    // The maximum queue length. Further deletions are rejected.
    private const int MaxUndecided = 64;

    private readonly Queue<PendingWrite> _undecided = new();
    private readonly List<LargeDeletion> _deciding = [];
    private readonly Queue<LargeDeletion> _decided = new();

    // Completes when the replica can accept another large deletion.
    private Task _room = Task.CompletedTask;

    // Once set, new deletions are rejected.
    private bool _isStopping;

    /// <summary>Whether a deletion is ready to be committed.</summary>
    public bool HasDecided => _decided.Count > 0;

    /// <summary>Completes when all evaluations that have started are finished.</summary>
    public Task Decisions { get; private set; } = Task.CompletedTask;

    /// <summary>Takes the next deletion that is ready to be committed.</summary>
    public bool TryTake([NotNullWhen(true)] out LargeDeletion? large) => _decided.TryDequeue(out large);

    /// <summary>Queues a deletion for evaluation, or fails it if the queue is full or stopping.</summary>
    public void Add(PendingWrite write)
    {
        if (_isStopping)
        {
            write.Fail(new EtcdException(EtcdError.Stopped));
        }
        else if (_undecided.Count < MaxUndecided)
        {
            _undecided.Enqueue(write);
        }
        else
        {
            write.Fail(new EtcdException(EtcdError.TooManyRequests));
        }
    }

    /// <summary>Starts evaluating queued deletions, up to the concurrency limit.</summary>
    public void Decide()
    {
        if (_undecided.Count == 0 || !_room.IsCompleted)
        {
            return;
        }

        var room = replica.WaitForRoom();
        if (!room.IsCompleted)
        {
            _room = DecideAfter(room);
            return;
        }

        while (_deciding.Count < MaxDeciding && _undecided.TryDequeue(out var write))
        {
            var large = new LargeDeletion(write, replica.View(), listedDeletions);
            _deciding.Add(large);
            Decisions = Task.WhenAll(Decisions, Decide(large));
        }
    }

    /// <summary>Checks the deletions in progress against a committed batch.</summary>
    public void Note(BatchEvaluation written)
    {
        if (_deciding.Count + _decided.Count > 0)
        {
            foreach (var large in _deciding.Concat(_decided))
            {
                large.Note(written);
            }
        }
    }

    /// <summary>Checks the deletions in progress against the replica's history, for writes that did not pass through this grain.</summary>
    public void NoteAll()
    {
        if (_deciding.Count + _decided.Count > 0)
        {
            using var now = replica.View();
            foreach (var large in _deciding.Concat(_decided))
            {
                large.Note(now);
            }
        }
    }

    /// <summary>Fails the queued deletions. Evaluations in progress run to completion.</summary>
    public void Stop()
    {
        _isStopping = true;
        while (_undecided.TryDequeue(out var write))
        {
            write.Fail(new EtcdException(EtcdError.Stopped));
        }
    }

    private async Task DecideAfter(Task room)
    {
        await room;
        _room = Task.CompletedTask;
        Decide();
    }

    private async Task Decide(LargeDeletion large)
    {
        // Always yields: this is called from the grain's pump, which must not be re-entered.
        await large.Decide().ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.ContinueOnCapturedContext);
        _deciding.Remove(large);
        _decided.Enqueue(large);
        Decide();
        whenDecided();
    }
}
