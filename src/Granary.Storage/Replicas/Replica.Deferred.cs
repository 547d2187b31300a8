using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

// Bulk deletions are visible as soon as they commit, and their keys are removed from the store incrementally.
public sealed partial class Replica
{
    // The limit on unfinished bulk deletions, each of which slows every read a little. Before another is applied, the oldest is finished, if disk space allows.
    private const int MaxDeferred = 16;

    // The limits for one step of a bulk deletion, which is written as one batch.
    private const int DeferredChangesPerStep = 512;
    private const int DeferredBytesPerStep = 1 << 20;

    // Keys that are written again before their turn are tracked in memory. While a deletion has more than MaxMoved of them, StepsToCatchUp steps run between
    // two groups instead of one.
    private const int MaxMoved = 1 << 16;
    private const int StepsToCatchUp = 8;

    /// <summary>
    /// Returns whether no reader still pins the history that a compaction up to a revision has made unreadable. If so, a bulk deletion writes no history. If
    /// the callback is null, history is written.
    /// </summary>
    public Func<long, bool>? MayRemove { get; set; }

    /// <summary>
    /// Returns whether there is disk space for a bulk deletion's history, which is as large as its key-values. If the callback is null, space is assumed.
    /// </summary>
    public Func<bool>? HasSpaceForHistory { get; set; }

    /// <summary>Whether there is an unfinished bulk deletion.</summary>
    public bool HasDeferred => _state.Deferred.Count > 0;

    /// <summary>Whether there is an unfinished bulk deletion and disk space for its history, so that <see cref="ApplyDeferred"/> can continue it.</summary>
    public bool CanApplyDeferred => HasDeferred && (!LeavesHistory(_state.Deferred[0]) || HasSpaceForHistory?.Invoke() != false);

    /// <summary>How many times to call <see cref="ApplyDeferred"/> between two groups of commits, so that commits cannot outpace it indefinitely.</summary>
    public int DeferredSteps => _state.Deferred.Any(static deletion => deletion.Moved.Count > MaxMoved) ? StepsToCatchUp : 1;

    /// <summary>Whether a bulk deletion is waiting for disk space. It cannot finish until space is available or its history is compacted.</summary>
    public bool IsDeferredHeldUp => State.Deferred.Count > 0 && HasSpaceForHistory?.Invoke() == false;

    // The callers that wait for a state with no unfinished bulk deletion.
    private readonly List<TaskCompletionSource<ReplicaView>> _settling = [];

    // Completes when another bulk deletion may be evaluated.
    private TaskCompletionSource? _space;

    // The reason why bulk deletions have stopped progressing, if they have.
    private Exception? _stopped;

    /// <summary>
    /// Returns a view with no unfinished bulk deletion, for callers that read the families directly. It waits for the deletions in progress. A later deletion
    /// waits for this call, if disk space allows.
    /// </summary>
    /// <exception cref="Exception">The exception passed to <see cref="StopDeferred"/>: the unfinished deletions will never finish.</exception>
    public async ValueTask<ReplicaView> SettledView(CancellationToken cancellationToken)
    {
        var waiter = new TaskCompletionSource<ReplicaView>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_publishing)
        {
            if (State.Deferred.Count == 0)
            {
                return View();
            }

            if (_stopped is not null)
            {
                throw _stopped;
            }

            _settling.Add(waiter);
        }

        using var leaving = cancellationToken.UnsafeRegister(_ => Leave(), null);
        return await waiter.Task;

        void Leave()
        {
            lock (_publishing)
            {
                _settling.Remove(waiter);
                if (HasSpace)
                {
                    ShowSpace();
                }
            }

            waiter.TrySetCanceled(cancellationToken);
        }
    }

    /// <summary>
    /// Waits until another bulk deletion can be applied without finishing earlier ones first. A deletion that skips this wait is still applied, but everything
    /// that is committed with it then waits for the earlier ones.
    /// </summary>
    public Task WaitForSpace()
    {
        lock (_publishing)
        {
            if (HasSpace || _stopped is not null)
            {
                return Task.CompletedTask;
            }

            return (_space ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>Fails or releases all waiters when the replica stops applying records, because unfinished deletions will then never finish.</summary>
    public void StopDeferred(Exception reason)
    {
        lock (_publishing)
        {
            _stopped = reason;
            foreach (var waiter in _settling)
            {
                waiter.TrySetException(reason);
            }

            _settling.Clear();
            ShowSpace();
        }
    }

    /// <summary>
    /// Removes the next keys of a bulk deletion from the store. The deletion has been visible since its commit, so readers see no change. <see cref="Publish"/>
    /// writes the step, and must be called before anything else is applied.
    /// </summary>
    /// <param name="maxChanges">The maximum number of keys, at least 1. Fewer are removed if their values are large.</param>
    public void ApplyDeferred(int maxChanges = DeferredChangesPerStep)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxChanges, 1);
        using var view = View();
        if (!ReferenceEquals(view.State, _state))
        {
            throw new InvalidOperationException("Previously applied records must be published first.");
        }

        ThrowIfTorn();
        _isTorn = true;
        var deletion = _state.Deferred[0];
        var leavesHistory = LeavesHistory(deletion);
        using var cursor = deletion.Remaining(view.Snapshot, _state.Deferred);
        var moved = deletion.Moved;
        var sub = deletion.NextSub;
        var bytes = 0L;
        for (var i = 0; i < maxChanges && bytes < DeferredBytesPerStep; i++)
        {
            if (!cursor.MoveNext())
            {
                if (sub != deletion.EndSub)
                {
                    throw new InvalidOperationException(
                        $"The bulk deletion at revision {deletion.Revision} should delete {deletion.Deletion.Count} keys, but the replica had {sub - deletion.FirstSub}.");
                }

                deletion.Forget(_batch);
                _state = _state with { Deferred = [.. _state.Deferred.Skip(1)] };
                _isTorn = false;
                return;
            }

            if (cursor.IsMoved)
            {
                moved = moved.Remove(cursor.Key);
            }

            bytes += TakeOut(cursor, view, deletion.Revision, sub++, leavesHistory);
        }

        deletion = deletion with { Position = KeyRange.Successor(cursor.Key), NextSub = sub, Moved = moved };
        deletion.Store(_batch, _value);
        _state = _state with { Deferred = [deletion, .. _state.Deferred.Skip(1)] };
        _isTorn = false;
    }

    /// <summary>
    /// Before a new bulk deletion, finishes earlier ones as disk space allows: to stay within the limit, or for callers that wait for a state with none.
    /// </summary>
    private void FinishDeferred()
    {
        int space;
        lock (_publishing)
        {
            space = Room;
        }

        if (_state.Deferred.Count < space)
        {
            return;
        }

        Publish();
        while (_state.Deferred.Count >= space && CanApplyDeferred)
        {
            ApplyDeferred();
            Publish();
        }
    }

    /// <summary>Leaves a bulk deletion to <see cref="ApplyDeferred"/>.</summary>
    private void Defer(BulkDeletion bulk, long revision, int sub)
    {
        var deletion = new DeferredDeletion(revision, sub, bulk);
        deletion.Store(_batch, _value);
        _state = _state with { Deferred = [.. _state.Deferred, deletion] };

        // The revision cannot distinguish this commit's puts before the deletion from those after it, so move the earlier ones now.
        foreach (var (key, put) in _pending.ToArray())
        {
            if (put.Pair is { } keyValue && keyValue.ModRevision == revision && bulk.Covers(key, keyValue.Lease))
            {
                MoveAhead(_state.Deferred.Count - 1, keyValue);
            }
        }
    }

    /// <summary>Moves a version that a bulk deletion covers to history before its turn. Its delete event is written later.</summary>
    private void MoveAhead(int at, KeyValue keyValue)
    {
        var deletion = _state.Deferred[at];
        TakeNewest(keyValue.Key);
        _events.PutAhead(keyValue.Key.Span, deletion.Revision, _superseded.Written);
        TakeOut(keyValue.Key, keyValue.Lease);
        _pending[keyValue.Key] = default;
        deletion.StoreMoved(_batch, _value, keyValue.Key, keyValue.ModRevision);
        var deferred = _state.Deferred.ToArray();
        deferred[at] = deletion with { Moved = deletion.Moved.Add(keyValue.Key, keyValue.ModRevision) };
        _state = _state with { Deferred = deferred };
    }

    private bool LeavesHistory(DeferredDeletion deletion) =>
        deletion.Revision > _state.CompactedRevision || MayRemove?.Invoke(deletion.Revision) is not true;

    /// <summary>
    /// Stores a key's delete event and removes its version, which is kept as a past version if the deletion writes history. Returns the size of the key and the
    /// version.
    /// </summary>
    private int TakeOut(DeferredCursor deleted, ReplicaView view, long revision, int sub, bool leavesHistory)
    {
        _superseded.Clear();
        if (deleted.IsMoved)
        {
            view.CopyMoved(deleted.Key, deleted.ModRevision, _superseded);
            if (!leavesHistory)
            {
                _events.DeleteAhead(deleted.Key.Span, revision, _superseded.Written);
            }
        }
        else
        {
            view.CopyNewest(deleted.Key, _superseded);
            TakeOut(deleted.Key, KeyValueCodec.ReadModRevisionAndLease(LatestEntry.KeyValueOf(_superseded.Written)).Lease);
        }

        _events.Put(revision, sub, isDelete: true, deleted.Key.Span, deleted.ModRevision, leavesHistory ? _superseded.Written : []);
        return deleted.Key.Length + _superseded.Written.Length;
    }

    private void TakeOut(ByteString key, long lease)
    {
        Attach(key, lease, 0);
        _batch.Delete(Family.Latest, key.Span);
        _deletes++;
    }

    // The number of unfinished deletions at which a new one must wait. It is 1 while a caller waits for a state with none, so that later deletions cannot
    // starve that caller.
    private int Room => _settling.Count > 0 ? 1 : MaxDeferred;

    private bool HasSpace => State.Deferred.Count < Room;

    private void ShowSpace()
    {
        _space?.TrySetResult();
        _space = null;
    }

    private void ShowSettled()
    {
        foreach (var waiter in _settling)
        {
            var view = View();
            if (!waiter.TrySetResult(view))
            {
                view.Dispose();
            }
        }

        _settling.Clear();
    }
}
