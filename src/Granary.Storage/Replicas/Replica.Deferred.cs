using Google.Protobuf;
using Granary.Mvcc.Evaluation;
using Granary.Mvcc.Keys;
using Granary.Protos;
using Granary.Storage.Stores;

namespace Granary.Storage.Replicas;

// Bulk deletions: visible from their commit on, and taken out of the store bit by bit.
public sealed partial class Replica
{
    // So many bulk deletions at once: each makes every look at a pair a little longer. Before one more the first of them is finished, as far as the disk has room for that.
    private const int MaxDeferred = 16;

    // Of a deferred deletion: so much goes into one batch.
    private const int DeferredChangesPerStep = 512;
    private const int DeferredBytesPerStep = 1 << 20;

    // While more keys than this were written again before their turn, and wait for it in memory, so many steps are taken between two groups instead of one.
    private const int MaxMoved = 1 << 16;
    private const int StepsToCatchUp = 8;

    /// <summary>
    /// Asked whether nobody is owed what a compaction up to a revision has made unreadable: then a bulk deletion leaves no history. With nobody to ask
    /// it does.
    /// </summary>
    public Func<long, bool>? MayRemove { get; set; }

    /// <summary>Asked whether the disk has room for the history that a bulk deletion leaves, as much as its pairs have. With nobody to ask it has.</summary>
    public Func<bool>? HasRoomForHistory { get; set; }

    /// <summary>Whether there is a bulk deletion that the store has not done with.</summary>
    public bool HasDeferred => _state.Deferred.Count > 0;

    /// <summary>Whether there is one, and room for what it leaves: <see cref="ApplyDeferred"/> can go on with it.</summary>
    public bool CanApplyDeferred => HasDeferred && (!LeavesHistory(_state.Deferred[0]) || HasRoomForHistory?.Invoke() != false);

    /// <summary>How many times <see cref="ApplyDeferred"/> is due between two groups of commits, so that these do not get ahead of it without end.</summary>
    public int DeferredSteps => _state.Deferred.Any(static deletion => deletion.Moved.Count > MaxMoved) ? StepsToCatchUp : 1;

    /// <summary>Whether there is one that waits for room on the disk: there will be no state without any before there is some, or all is compacted.</summary>
    public bool IsDeferredHeldUp => State.Deferred.Count > 0 && HasRoomForHistory?.Invoke() == false;

    // Those who wait for a state in which nothing is deferred.
    private readonly List<TaskCompletionSource<ReplicaView>> _settling = [];

    // Who waits to decide another bulk deletion.
    private TaskCompletionSource? _room;

    // Why nothing leaves the store any more, if that is so.
    private Exception? _stopped;

    /// <summary>
    /// Holds a state in which no bulk deletion is on its way out of the store, for those who read its families themselves. Waits for those
    /// that are; one that comes after them waits for this, as far as the disk has room.
    /// </summary>
    /// <exception cref="Exception">What <see cref="StopDeferred"/> was given: some are on their way and will stay so.</exception>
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
                if (HasRoom)
                {
                    ShowRoom();
                }
            }

            waiter.TrySetCanceled(cancellationToken);
        }
    }

    /// <summary>
    /// Waits until another bulk deletion can be applied at once, without others having to leave the store first. A deletion that does not
    /// wait is applied all the same, but all that is committed with it waits for those others.
    /// </summary>
    public Task WaitForRoom()
    {
        lock (_publishing)
        {
            if (HasRoom || _stopped is not null)
            {
                return Task.CompletedTask;
            }

            return (_room ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>Nothing is applied any more, so what is on its way out of the store stays there: nobody is to wait for it.</summary>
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
            ShowRoom();
        }
    }

    /// <summary>
    /// Takes a little more of a bulk deletion, which is visible since its commit, out of the store. Changes nothing that can be seen;
    /// goes into the store by <see cref="Publish"/>, before which nothing else is applied.
    /// </summary>
    /// <param name="maxChanges">How many keys at most, one at least; less when their values are large.</param>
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

    /// <summary>Makes room before a bulk deletion, as far as the disk lets it: for it, or for those who wait for a state without one.</summary>
    private void FinishDeferred()
    {
        int room;
        lock (_publishing)
        {
            room = Room;
        }

        if (_state.Deferred.Count < room)
        {
            return;
        }

        Publish();
        while (_state.Deferred.Count >= room && CanApplyDeferred)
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

        // What the very commit has put before can't be told by its revision from what it puts behind.
        foreach (var (key, put) in _pending.ToArray())
        {
            if (put.Pair is { } pair && pair.ModRevision == revision && bulk.Covers(key, pair.Lease))
            {
                MoveAhead(_state.Deferred.Count - 1, pair);
            }
        }
    }

    /// <summary>Takes a pair that a bulk deletion has deleted out of the store before its turn; its event stays behind.</summary>
    private void MoveAhead(int at, KeyValue pair)
    {
        var deletion = _state.Deferred[at];
        TakeNewest(pair.Key);
        _events.PutAhead(pair.Key.Span, deletion.Revision, _superseded.Written);
        TakeOut(pair.Key, pair.Lease);
        _pending[pair.Key] = default;
        deletion.StoreMoved(_batch, _value, pair.Key, pair.ModRevision);
        var deferred = _state.Deferred.ToArray();
        deferred[at] = deletion with { Moved = deletion.Moved.Add(pair.Key, pair.ModRevision) };
        _state = _state with { Deferred = deferred };
    }

    private bool LeavesHistory(DeferredDeletion deletion) =>
        deletion.Revision > _state.CompactedRevision || MayRemove?.Invoke(deletion.Revision) is not true;

    /// <summary>Stores the event of a key's deletion, and takes the pair out of where it is: to the past, if it leaves history. Returns the bytes of both.</summary>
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
            TakeOut(deleted.Key, PairCodec.ReadModRevisionAndLease(LatestEntry.PairOf(_superseded.Written)).Lease);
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

    // Where so many are deferred there is no room for another: whoever waits for a state without any is not to wait for those that come later.
    private int Room => _settling.Count > 0 ? 1 : MaxDeferred;

    private bool HasRoom => State.Deferred.Count < Room;

    private void ShowRoom()
    {
        _room?.TrySetResult();
        _room = null;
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
