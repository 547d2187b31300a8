namespace Granary.Grains.KeyRanges.CrossRange;

/// <summary>The FIFO queue of latch requests for one range. Only the range's grain uses it, on its scheduler.</summary>
/// <param name="latches">Determines which latches have expired.</param>
/// <param name="checkInterval">How often to check for expiry.</param>
internal sealed class LatchQueue(LatchTable latches, TimeSpan checkInterval)
{
    // The first request is the holder once _isHeld is set.
    private readonly Queue<Request> _requests = new();
    private bool _isHeld;

    public bool IsEmpty => _requests.Count == 0;

    /// <summary>Waits until the range is paused for a latch.</summary>
    public Task Enter(Guid latch, CancellationToken cancellationToken)
    {
        var request = new Request(latch, cancellationToken);
        _requests.Enqueue(request);
        return request.Granted.Task;
    }

    /// <summary>Resumes the range if this latch holds it, and returns whether it did.</summary>
    public bool TryRelease(Guid latch)
    {
        if (!_isHeld || !_requests.TryPeek(out var holder) || holder.Id != latch)
        {
            return false;
        }

        _requests.Dequeue();
        _isHeld = false;
        holder.Released.TrySetResult();
        return true;
    }

    /// <summary>Grants the range to the first in the queue, and waits until it is released or expires.</summary>
    public async Task GrantNext()
    {
        var holder = _requests.Peek();
        if (holder.CancellationToken.IsCancellationRequested)
        {
            _requests.Dequeue();
            holder.Granted.TrySetCanceled(holder.CancellationToken);
            return;
        }

        _isHeld = true;
        holder.Granted.TrySetResult();
        while (true)
        {
            await holder.Released.Task.WaitAsync(checkInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
            if (holder.Released.Task.IsCompleted)
            {
                return;
            }

            if (latches.TryExpire(holder.Id))
            {
                _requests.Dequeue();
                _isHeld = false;
                return;
            }
        }
    }

    /// <summary>Fails the waiting requests. The holder keeps its latch.</summary>
    public void FailAll(Exception exception)
    {
        var holder = _isHeld ? _requests.Dequeue() : null;
        while (_requests.TryDequeue(out var request))
        {
            request.Granted.TrySetException(exception);
        }

        if (holder is not null)
        {
            _requests.Enqueue(holder);
        }
    }

    private sealed class Request(Guid id, CancellationToken cancellationToken)
    {
        public Guid Id => id;

        public CancellationToken CancellationToken => cancellationToken;

        public TaskCompletionSource Granted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        public TaskCompletionSource Released { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
