using Granary.Storage.Replicas.Views;

namespace Granary.Storage.Replicas.Applying;

/// <summary>The callers that wait for the cleanup of bulk deletions: for a state with none, or for capacity for another. Thread-safe.</summary>
/// <param name="views">The replica's published views.</param>
/// <param name="publishing">The replica's publishing lock. A waiter checks the state and registers under it, so it cannot miss a publication.</param>
internal sealed class CleanupWaiters(PublishedViews views, Lock publishing)
{
    // The limit on unfinished bulk deletions, each of which slows every read a little. Before another is applied, the oldest is finished, if disk space allows.
    private const int MaxUnfinished = 16;

    // The callers that wait for a state with no unfinished bulk deletion.
    private readonly List<TaskCompletionSource<ReplicaView>> _settling = [];

    // Completes when another bulk deletion may be evaluated.
    private TaskCompletionSource? _capacity;

    // The reason why bulk deletions have stopped progressing, if they have.
    private Exception? _stopped;

    // The limit is 1 while a caller waits for a state with no unfinished deletion, so that later deletions cannot starve that caller.
    private int Limit => _settling.Count > 0 ? 1 : MaxUnfinished;

    private bool HasCapacity => views.State.BulkDeletions.Count < Limit;

    /// <summary>Returns the number of unfinished deletions at which a new one must wait.</summary>
    public int ReadLimit()
    {
        lock (publishing)
        {
            return Limit;
        }
    }

    /// <summary>
    /// Returns a view with no unfinished bulk deletion, for callers that read the families directly. It waits for the deletions in progress. A later deletion
    /// waits for this call, if disk space allows.
    /// </summary>
    /// <exception cref="Exception">
    /// The exception passed to <see cref="Replica.StopBulkDeletions"/>: the unfinished deletions will never finish.
    /// </exception>
    public async ValueTask<ReplicaView> SettledView(CancellationToken cancellationToken)
    {
        var waiter = new TaskCompletionSource<ReplicaView>(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (publishing)
        {
            if (views.State.BulkDeletions.Count == 0)
            {
                return views.Acquire();
            }

            if (_stopped is not null)
            {
                throw _stopped;
            }

            _settling.Add(waiter);
        }

        using var registration = cancellationToken.UnsafeRegister(_ => Cancel(waiter, cancellationToken), null);
        return await waiter.Task;
    }

    /// <summary>
    /// Waits until another bulk deletion can be applied without finishing earlier ones first. A deletion that skips this wait is still applied, but everything
    /// that is committed with it then waits for the earlier ones.
    /// </summary>
    public Task WaitForCapacity()
    {
        lock (publishing)
        {
            if (HasCapacity || _stopped is not null)
            {
                return Task.CompletedTask;
            }

            return (_capacity ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        }
    }

    /// <summary>Fails or releases all waiters when the replica stops applying records, because unfinished deletions will then never finish.</summary>
    public void Stop(Exception reason)
    {
        lock (publishing)
        {
            _stopped = reason;
            foreach (var waiter in _settling)
            {
                waiter.TrySetException(reason);
            }

            _settling.Clear();
            SignalCapacity();
        }
    }

    /// <summary>Releases the waiters that a newly published state satisfies. The caller holds the publishing lock.</summary>
    public void OnPublished()
    {
        if (views.State.BulkDeletions.Count == 0)
        {
            foreach (var waiter in _settling)
            {
                var view = views.Acquire();
                if (!waiter.TrySetResult(view))
                {
                    view.Dispose();
                }
            }

            _settling.Clear();
        }

        if (HasCapacity)
        {
            SignalCapacity();
        }
    }

    private void Cancel(TaskCompletionSource<ReplicaView> waiter, CancellationToken cancellationToken)
    {
        lock (publishing)
        {
            _settling.Remove(waiter);
            if (HasCapacity)
            {
                SignalCapacity();
            }
        }

        waiter.TrySetCanceled(cancellationToken);
    }

    private void SignalCapacity()
    {
        _capacity?.TrySetResult();
        _capacity = null;
    }
}
