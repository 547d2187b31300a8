using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// Limits the total memory of a silo's large responses, from when they are read until they have been sent. If the budget is exhausted, a
/// large response waits before it is read, within its caller's deadline. Small responses bypass the budget.
/// </summary>
/// <param name="maxBytes">At or above this many bytes, no further large response is admitted. Admitted responses are completed.</param>
/// <param name="maxReading">The maximum number of responses that are read concurrently. A response's size is known only after it has been
/// read. A page that is expected to be small beside the budget counts for less.</param>
/// <param name="maxWaiting">The maximum number of waiting responses. Further ones are rejected.</param>
public sealed class ResponseBudget(long maxBytes, int maxReading, int maxWaiting = 1000) : IResponseBudget
{
    /// <summary>A response of at most this many bytes is small.</summary>
    public const long SmallBytes = 1 << 20;

    // Arrays of this size are on the large object heap, where they are collected individually and not moved.
    private const int ChunkBytes = 1 << 20;

    // A page waits for the thread pool much longer than it reads, and is far smaller than an unlimited response may be.
    private const int PagesPerResponse = 8;

    private readonly Lock _gate = new();
    private readonly Stack<byte[]> _chunks = new();
    private readonly LinkedList<(ResponseReservation Reservation, TaskCompletionSource Admitted)> _waiting = [];
    private long _bytes;
    private int _reading;
    private int _unlimited;
    private long _largeCount;
    private long _garbage;

    /// <summary>The bytes that large responses currently use.</summary>
    public long Bytes => Interlocked.Read(ref _bytes);

    /// <summary>The number of large responses so far.</summary>
    public long LargeCount => Interlocked.Read(ref _largeCount);

    /// <summary>The number of responses that are currently waiting for memory.</summary>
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

    /// <summary>Releases the chunks that are pooled for later responses.</summary>
    public void ForgetChunks()
    {
        lock (_gate)
        {
            _chunks.Clear();
        }
    }

    /// <summary>Returns a chunk of at least this size for part of a response. It may contain stale data.</summary>
    internal byte[] TakeChunk(int bytes)
    {
        lock (_gate)
        {
            if (bytes <= ChunkBytes && _chunks.TryPop(out var chunk))
            {
                return chunk;
            }
        }

        return GC.AllocateUninitializedArray<byte>(Math.Max(bytes, ChunkBytes));
    }

    /// <summary>Takes back a chunk that is no longer referenced.</summary>
    internal void ReleaseChunk(byte[] chunk)
    {
        lock (_gate)
        {
            if (chunk.Length == ChunkBytes && _chunks.Count < Math.Max(32, maxBytes / 8 / ChunkBytes))
            {
                _chunks.Push(chunk);
            }
            else
            {
                Collect(chunk.Length);
            }
        }
    }

    private long MaxPageBytes => maxBytes / maxReading / PagesPerResponse / 4;

    private bool HasSpace => _bytes < maxBytes && _reading < (long)maxReading * PagesPerResponse;

    internal bool TryAdmit(ResponseReservation reservation, long? expectedBytes = null)
    {
        lock (_gate)
        {
            reservation.IsPage |= expectedBytes <= MaxPageBytes;

            // A disposed reservation passes here, and fails when it reports its size.
            if (reservation.Bytes == 0 && !reservation.IsDisposed)
            {
                if (_waiting.Count > 0 || !HasSpace)
                {
                    return false;
                }

                Admit(reservation);
            }

            return true;
        }
    }

    internal async Task WaitForAdmission(ResponseReservation reservation, CancellationToken cancellationToken)
    {
        LinkedListNode<(ResponseReservation, TaskCompletionSource Admitted)> node;
        lock (_gate)
        {
            if (TryAdmit(reservation))
            {
                return;
            }

            if (_waiting.Count >= maxWaiting)
            {
                throw new EtcdException(EtcdError.TooManyRequests);
            }

            node = _waiting.AddLast((reservation, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)));
        }

        using var registration = cancellationToken.UnsafeRegister(_ => CancelWait(node, cancellationToken), null);
        await node.Value.Admitted.Task;
    }

    internal void Grow(ResponseReservation reservation, long bytes)
    {
        lock (_gate)
        {
            if (reservation.IsDisposed)
            {
                throw new OperationCanceledException();
            }

            bytes = Math.Max(bytes, reservation.EncodedKeyValues?.HeldBytes ?? 0);
            if (reservation.Bytes > 0 && bytes > reservation.Bytes)
            {
                _bytes += reservation.Copies * (bytes - reservation.Bytes);
                reservation.Bytes = bytes;
            }

            // A page far above its estimate needs the admission of an unlimited response, or the overshoot would be eight times as large.
            if (reservation.ReadingWeight == 1 && bytes > 4 * MaxPageBytes)
            {
                if (_unlimited < maxReading)
                {
                    SetWeight(reservation, PagesPerResponse);
                }
                else if (_bytes >= maxBytes)
                {
                    throw new EtcdException(EtcdError.TooManyRequests);
                }
            }
        }
    }

    internal void EndReading(ResponseReservation reservation)
    {
        lock (_gate)
        {
            if (reservation.ReadingWeight > 0)
            {
                SetWeight(reservation, 0);
                AdmitWaiting();
            }
        }
    }

    public void Release(ResponseReservation reservation)
    {
        lock (_gate)
        {
            reservation.IsDisposed = true;
            Collect(reservation.EncodedKeyValues?.HeldBytes ?? reservation.Copies * reservation.Bytes);
            _bytes -= reservation.Copies * reservation.Bytes;
            reservation.Bytes = 0;
            EndReading(reservation);
            AdmitWaiting();
        }
    }

    /// <summary>
    /// Triggers a collection as finished responses become garbage. The collector goes by the machine's memory and would let them
    /// accumulate.
    /// </summary>
    private void Collect(long bytes)
    {
        _garbage += bytes;
        if (_garbage >= maxBytes / 2)
        {
            _garbage = 0;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }

    private void AdmitWaiting()
    {
        while (HasSpace && _waiting.First is { } first)
        {
            _waiting.RemoveFirst();
            Admit(first.Value.Reservation);
            first.Value.Admitted.SetResult();
        }
    }

    private void SetWeight(ResponseReservation reservation, int weight)
    {
        _reading += weight - reservation.ReadingWeight;
        _unlimited += (weight / PagesPerResponse) - (reservation.ReadingWeight / PagesPerResponse);
        reservation.ReadingWeight = weight;
    }

    private void Admit(ResponseReservation reservation)
    {
        SetWeight(reservation, reservation.IsPage ? 1 : PagesPerResponse);
        _largeCount++;
        _bytes += reservation.Copies * SmallBytes;
        reservation.Bytes = SmallBytes;
    }

    private void CancelWait(LinkedListNode<(ResponseReservation, TaskCompletionSource Admitted)> node, CancellationToken cancellationToken)
    {
        lock (_gate)
        {
            if (node.List is null)
            {
                return;
            }

            _waiting.Remove(node);
        }

        node.Value.Admitted.SetCanceled(cancellationToken);
    }
}
