using Granary.Grains.Responses;

namespace Granary.Grains.Watches;

/// <summary>
/// The send buffer of one watch stream: the responses that its client has not read yet, in delivery order. Events are bounded in bytes;
/// those that do not fit are not lost, but read again from history once there is capacity. Replies always fit: their number is bounded by
/// the client's own requests, which wait until earlier replies have been read.
/// </summary>
/// <param name="capacityBytes">The maximum bytes of buffered events.</param>
/// <param name="requiresLeader">Whether the stream ends when there is no leader.</param>
/// <param name="budget">The bound that this buffer shares with those of the other streams.</param>
public sealed class WatchSendBuffer(int capacityBytes, bool requiresLeader, WatchBudget budget)
{
    // Backpressure: requests are read no faster than their replies, so the server stops reading from a client that does not read.
    private const int MaxWaitingBeforeRequests = 1024;

    // Rejected events are read again once this much is free, so that a pass runs while the rest is sent.
    private const int ResumeBytes = 512 << 10;

    private readonly Lock _gate = new();
    private readonly Queue<(OutgoingResponse Response, WatchAccount.Hold Hold)> _waiting = new();
    private readonly WatchAccount _account = new(budget);
    private TaskCompletionSource? _taker;

    // Signals the request reader, which waits until the replies to earlier requests have been taken.
    private TaskCompletionSource? _requester;
    private Exception? _failure;
    private long _bytes;

    // The watcher whose fragments are being sent, and the replies held until its last fragment, because clients concatenate adjacent responses.
    private long? _fragmentsOf;
    private readonly Queue<OutgoingResponse> _held = new();

    // Set when events were rejected. The sender notifies the hub once it has freed capacity.
    private bool _hasRejected;

    // That of the response being written, which lasts until the next take.
    private WatchAccount.Hold _taken;
    private bool _isClosed;

    public bool RequiresLeader => requiresLeader;

    public Stall Stall { get; } = new(Stall.WatchSeconds);

    /// <inheritdoc cref="WatchAccount.HasDeferred"/>
    public bool HasDeferred => _account.HasDeferred;

    /// <inheritdoc cref="WatchAccount.IsCostly"/>
    internal bool IsCostly => _account.IsCostly;

    /// <summary>The number of responses currently buffered.</summary>
    public int WaitingCount
    {
        get
        {
            lock (_gate)
            {
                return _waiting.Count;
            }
        }
    }

    /// <summary>
    /// Offers events, and returns false if there is no capacity for them. An empty buffer accepts a response of any size, if the
    /// budget does. Between a watcher's first and last fragment, only that watcher's events are accepted.
    /// </summary>
    public bool TryOffer(in OutgoingResponse events)
    {
        lock (_gate)
        {
            if (!HasCapacity(events.Response.WatchId) || !_account.TryHold(events, out var hold))
            {
                return false;
            }

            Enqueue(events, hold);
            if (events.Response.Fragment)
            {
                _fragmentsOf = events.Response.WatchId;
            }
            else
            {
                EndFragments();
            }

            return true;
        }
    }

    /// <summary>Adds a reply. It is held until a watcher's last fragment has been added, unless it cancels that watcher.</summary>
    public void Add(in OutgoingResponse reply)
    {
        lock (_gate)
        {
            if (_fragmentsOf is not { } watchId || (reply.Response.Canceled && reply.Response.WatchId == watchId))
            {
                Enqueue(reply);
            }
            else
            {
                _held.Enqueue(reply);
            }
        }
    }

    /// <summary>Ends the fragment sequence in progress, as when its watcher is removed, and enqueues the held replies.</summary>
    public void EndFragments()
    {
        lock (_gate)
        {
            _fragmentsOf = null;
            while (_held.TryDequeue(out var reply))
            {
                Enqueue(reply);
            }
        }
    }

    /// <summary>
    /// Whether it is worth reading a watcher's events. If not, either <see cref="TryTake"/> reports when there is capacity again, or
    /// another watcher's last fragment unblocks the buffer.
    /// </summary>
    public bool HasSpace(long watchId)
    {
        lock (_gate)
        {
            return HasCapacity(watchId) && !_account.AwaitsRelease;
        }
    }

    /// <summary>Whether a watcher's events are blocked because another watcher's fragments are being sent.</summary>
    public bool IsInFragmentsOfOther(long watchId)
    {
        lock (_gate)
        {
            return _fragmentsOf is { } other && other != watchId;
        }
    }

    /// <summary>Fails the stream immediately.</summary>
    public void Fail(Exception failure)
    {
        lock (_gate)
        {
            _failure ??= failure;
            WakeTaker();
        }
    }

    /// <summary>Takes the next response, if there is one. The previous one must have been written.</summary>
    /// <param name="response">The response.</param>
    /// <param name="hasMore">Whether another response is buffered after it.</param>
    /// <param name="hasSpaceAgain">Whether the hub must be notified of capacity for rejected events, even without a response.</param>
    /// <exception cref="Exception">The exception that was passed to <see cref="Fail"/>.</exception>
    public bool TryTake(out OutgoingResponse response, out bool hasMore, out bool hasSpaceAgain)
    {
        Stall.RecordProgress();
        lock (_gate)
        {
            if (_failure is not null)
            {
                throw _failure;
            }

            hasSpaceAgain = ReleaseTaken();
            if (!_waiting.TryDequeue(out var next))
            {
                response = default;
                hasMore = false;
                return false;
            }

            (response, _taken) = next;
            _bytes -= response.SizeBytes;
            if (_waiting.Count + _held.Count < MaxWaitingBeforeRequests)
            {
                _requester?.TrySetResult();
                _requester = null;
            }

            hasMore = _waiting.Count > 0;
            if (_hasRejected && _bytes <= Math.Max(capacityBytes / 2, capacityBytes - ResumeBytes))
            {
                hasSpaceAgain = true;
                _hasRejected = false;
            }

            return true;
        }
    }

    /// <summary>Waits until <see cref="TryTake"/> has a response or a failure to report.</summary>
    public Task WaitToTake(CancellationToken cancellationToken)
    {
        Task ready;
        lock (_gate)
        {
            if (_waiting.Count > 0 || _failure is not null)
            {
                return Task.CompletedTask;
            }

            _taker ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            ready = _taker.Task;
        }

        return ready.WaitAsync(cancellationToken);
    }

    /// <summary>Waits until the client has read enough responses for its next request to be processed.</summary>
    public Task WaitToRequest(CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (_waiting.Count + _held.Count < MaxWaitingBeforeRequests)
            {
                return Task.CompletedTask;
            }

            _requester = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            return _requester.Task.WaitAsync(cancellationToken);
        }
    }

    /// <summary>Discards the buffered responses and all later ones, and releases what they hold.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            ReleaseTaken();
            while (_waiting.TryDequeue(out var entry))
            {
                _account.Release(entry.Hold);
            }
        }
    }

    private bool HasCapacity(long watchId)
    {
        if (_isClosed || IsInFragmentsOfOther(watchId))
        {
            return false;
        }

        _hasRejected |= _bytes >= capacityBytes;
        return _bytes < capacityBytes;
    }

    private bool ReleaseTaken()
    {
        var endsWait = _account.Release(_taken);
        _taken = default;
        return endsWait;
    }

    private void Enqueue(in OutgoingResponse response, WatchAccount.Hold hold = default)
    {
        if (_isClosed)
        {
            return;
        }

        _bytes += response.SizeBytes;
        _waiting.Enqueue((response, hold));
        WakeTaker();
    }

    private void WakeTaker()
    {
        _taker?.TrySetResult();
        _taker = null;
    }
}
