using Granary.Mvcc.Errors;
using Grpc.Core;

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
    /// <summary>The number of calls of <see cref="CheckProgress"/> without a read after which the client counts as stalled.</summary>
    public const int ChecksUntilStalled = 5;

    // Backpressure: requests are read no faster than their replies, so the server stops reading from a client that does not read.
    private const int MaxWaitingBeforeRequests = 1024;

    // Clients resume a watch after this status code.
    private static readonly EtcdError EvictedError =
        new(StatusCode.Unavailable, "granary: the watch stream is not being read, and other streams need its memory");

    private readonly Lock _gate = new();
    private readonly Queue<(OutgoingResponse Response, WatchCharge? Charge)> _waiting = new();
    private readonly TaskCompletionSource _evicted = new(TaskCreationOptions.RunContinuationsAsynchronously);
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

    // The buffered bytes that are not charged to the budget.
    private long _unchargedBytes;

    // The number of charges, which includes that of the response being written. That one lasts until the next take.
    private int _charges;
    private WatchCharge? _taken;

    // What the stream waits for after the budget has rejected its events: the release of its own charges, or a grant.
    private bool _awaitsRelease;
    private bool _awaitsGrant;
    private int _grantedBytes;

    // Set when such a wait is over, until the sender has been told to notify the hub.
    private bool _mustResume;
    private int _checksSinceRead;
    private int _checksSinceGrant;
    private bool _isClosed;

    public bool RequiresLeader => requiresLeader;

    /// <summary>Faults when the stream is evicted. Its sender must then abandon the write in progress.</summary>
    public Task Evicted => _evicted.Task;

    /// <summary>Whether the stream waits for memory that other streams hold.</summary>
    public bool AwaitsGrant => Volatile.Read(ref _awaitsGrant);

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
            if (!HasCapacity(events.Response.WatchId) || !TryCharge(events, out var charge))
            {
                return false;
            }

            Enqueue(events, charge);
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
            return HasCapacity(watchId) && !_awaitsRelease && !_awaitsGrant;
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
        ReleaseTaken();
        lock (_gate)
        {
            if (_failure is not null)
            {
                throw _failure;
            }

            hasSpaceAgain = _mustResume;
            _mustResume = false;
            _checksSinceRead = 0;
            if (!_waiting.TryDequeue(out var next))
            {
                response = default;
                hasMore = false;
                return false;
            }

            (response, _taken) = next;
            _bytes -= response.SizeBytes;
            _unchargedBytes -= next.Charge is null ? response.SizeBytes : 0;
            if (_waiting.Count + _held.Count < MaxWaitingBeforeRequests)
            {
                _requester?.TrySetResult();
                _requester = null;
            }

            hasMore = _waiting.Count > 0;
            if (_hasRejected && _bytes <= capacityBytes / 2)
            {
                hasSpaceAgain = true;
                _hasRejected = false;
            }

            return true;
        }
    }

    /// <summary>Waits until <see cref="TryTake"/> has a response or something else to report.</summary>
    public Task WaitToTake(CancellationToken cancellationToken)
    {
        Task ready;
        lock (_gate)
        {
            if (_waiting.Count > 0 || _mustResume || _failure is not null)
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

    /// <summary>Records that the client has read a part of the response being written, which may take long as a whole.</summary>
    public void RecordProgress()
    {
        lock (_gate)
        {
            _checksSinceRead = 0;
        }
    }

    /// <summary>Withdraws an unused grant, and evicts a stalled stream whose memory others wait for. Call it periodically.</summary>
    /// <returns>Whether the stream was evicted.</returns>
    public bool CheckProgress()
    {
        var unusedBytes = 0;
        bool isStalled;
        lock (_gate)
        {
            if (_grantedBytes > 0 && ++_checksSinceGrant >= ChecksUntilStalled)
            {
                unusedBytes = _grantedBytes;
                _grantedBytes = 0;
            }

            isStalled = _charges > 0 && ++_checksSinceRead >= ChecksUntilStalled;
        }

        if (unusedBytes > 0)
        {
            budget.Release(unusedBytes);
        }

        if (!isStalled || !budget.HasWaiters)
        {
            return false;
        }

        var failure = new EtcdException(EvictedError);
        Fail(failure);
        _evicted.TrySetException(failure);
        Close();
        return true;
    }

    /// <summary>Discards the buffered responses and all later ones, and releases the stream's part of the budget.</summary>
    public void Close()
    {
        List<WatchCharge> charges;
        int grantedBytes;
        lock (_gate)
        {
            charges = [.. _waiting.Select(static entry => entry.Charge).Append(_taken).OfType<WatchCharge>()];
            grantedBytes = _grantedBytes;
            _isClosed = true;
            _taken = null;
            _charges = 0;
            _grantedBytes = 0;
            _waiting.Clear();
        }

        charges.ForEach(budget.Release);
        budget.Release(grantedBytes);
    }

    /// <summary>Reserves a part of the budget for the stream's next large response. Returns false if the stream is closed.</summary>
    internal bool TryGrant(int bytes)
    {
        lock (_gate)
        {
            if (_isClosed)
            {
                return false;
            }

            _grantedBytes = bytes;
            _checksSinceGrant = 0;
            _awaitsGrant = false;
            _mustResume = true;
            WakeTaker();
            return true;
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

    private bool TryCharge(in OutgoingResponse events, out WatchCharge? charge)
    {
        if (_unchargedBytes + events.SizeBytes <= budget.AllowanceBytes)
        {
            charge = null;
            return true;
        }

        charge = new WatchCharge(events);
        if (_grantedBytes > 0)
        {
            budget.ChargeGranted(charge, _grantedBytes);
            _grantedBytes = 0;
        }
        else if (_charges > 0 && !budget.TryChargeFurther(charge))
        {
            _awaitsRelease = true;
            return false;
        }
        else if (_charges == 0 && !budget.TryChargeFirst(charge, waiter: _awaitsGrant ? null : this))
        {
            _awaitsGrant = true;
            return false;
        }

        _charges++;
        return true;
    }

    private void ReleaseTaken()
    {
        // Only the sender sets this field, so the common case needs no lock.
        if (_taken is null)
        {
            return;
        }

        WatchCharge? taken;
        lock (_gate)
        {
            taken = _taken;
            _taken = null;
            if (taken is null)
            {
                return;
            }

            _charges--;
            if (_charges == 0 && _awaitsRelease)
            {
                _awaitsRelease = false;
                _mustResume = true;
            }
        }

        budget.Release(taken);
    }

    private void Enqueue(in OutgoingResponse response, WatchCharge? charge = null)
    {
        if (_isClosed)
        {
            return;
        }

        _bytes += response.SizeBytes;
        _unchargedBytes += charge is null ? response.SizeBytes : 0;
        _waiting.Enqueue((response, charge));
        WakeTaker();
    }

    private void WakeTaker()
    {
        _taker?.TrySetResult();
        _taker = null;
    }
}
