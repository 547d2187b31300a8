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

    /// <summary>A client that takes this long for a part of its response loses the call, if other responses wait for memory.</summary>
    /// <remarks>It must stay below the shortest request timeout, ten seconds, or the waiting calls would time out first.</remarks>
    public static readonly TimeSpan StallTimeout = TimeSpan.FromSeconds(7);

    // This store's part of the silo's figures.
    private long _bytes;
    private int _reading;
    private int _waiting;
    private long _largeCount;

    /// <summary>The bytes that the large responses of all stores currently use.</summary>
    public long Bytes => Interlocked.Read(ref Silo.Bytes);

    /// <summary>The number of large responses so far.</summary>
    public long LargeCount => Interlocked.Read(ref _largeCount);

    /// <summary>The number of responses that are currently waiting for memory.</summary>
    public int WaitingCount
    {
        get
        {
            lock (Silo.Gate)
            {
                return _waiting;
            }
        }
    }

    /// <summary>Whether a response of any store waits for memory that this store's responses could release.</summary>
    public bool IsContended
    {
        get
        {
            lock (Silo.Gate)
            {
                return _waiting > 0 || (Silo.Waiting.Count > 0 && Silo.Bytes >= maxBytes);
            }
        }
    }

    /// <summary>Returns the budget of a named store, which is admitted while it uses less than half of this one.</summary>
    public ResponseBudget ForStore() => new(maxBytes, maxReading, maxWaiting) { Silo = Silo, Divisor = 2 };

    /// <summary>Releases the chunks that are pooled for later responses.</summary>
    public void ForgetChunks()
    {
        lock (Silo.Gate)
        {
            Silo.Chunks.Clear();
        }
    }

    /// <summary>Returns a chunk of at least this size for part of a response. It may contain stale data.</summary>
    internal byte[] TakeChunk(int bytes)
    {
        lock (Silo.Gate)
        {
            if (bytes <= ChunkBytes && Silo.Chunks.TryPop(out var chunk))
            {
                return chunk;
            }
        }

        return GC.AllocateUninitializedArray<byte>(Math.Max(bytes, ChunkBytes));
    }

    /// <summary>Takes back a chunk that is no longer referenced.</summary>
    internal void ReleaseChunk(byte[] chunk)
    {
        lock (Silo.Gate)
        {
            if (chunk.Length == ChunkBytes && Silo.Chunks.Count < Math.Max(32, maxBytes / 8 / ChunkBytes))
            {
                Silo.Chunks.Push(chunk);
            }
            else
            {
                Collect(chunk.Length);
            }
        }
    }

    private long MaxPageBytes => maxBytes / maxReading / PagesPerResponse / 4;

    private Totals Silo { get; init; } = new();

    private int Divisor { get; init; } = 1;

    private bool HasSiloSpace => Silo.Bytes < maxBytes && Silo.Reading < (long)maxReading * PagesPerResponse;

    private bool HasSpace => HasSiloSpace && Divisor * _bytes < maxBytes && Divisor * _reading < (long)maxReading * PagesPerResponse;

    internal bool TryAdmit(ResponseReservation reservation, long? expectedBytes = null)
    {
        lock (Silo.Gate)
        {
            reservation.IsPage |= expectedBytes <= MaxPageBytes;

            // A disposed reservation passes here, and fails when it reports its size.
            if (reservation.Bytes == 0 && !reservation.IsDisposed)
            {
                if (_waiting > 0 || !HasSpace)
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
        lock (Silo.Gate)
        {
            if (TryAdmit(reservation))
            {
                return;
            }

            if (_waiting >= maxWaiting)
            {
                throw new EtcdException(EtcdError.TooManyRequests);
            }

            _waiting++;
            node = Silo.Waiting.AddLast((reservation, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)));
        }

        using var registration = cancellationToken.UnsafeRegister(_ => CancelWait(node, cancellationToken), null);
        await node.Value.Admitted.Task;
    }

    internal void Grow(ResponseReservation reservation, long bytes)
    {
        lock (Silo.Gate)
        {
            if (reservation.IsDisposed)
            {
                throw new OperationCanceledException();
            }

            bytes = Math.Max(bytes, reservation.EncodedKeyValues?.HeldBytes ?? 0);
            if (reservation.Bytes > 0 && bytes > reservation.Bytes)
            {
                Charge(reservation.Copies * (bytes - reservation.Bytes));
                reservation.Bytes = bytes;
            }

            // A page far above its estimate needs the admission of an unlimited response, or the overshoot would be eight times as large.
            if (reservation.ReadingWeight == 1 && bytes > 4 * MaxPageBytes)
            {
                if (Silo.Unlimited < maxReading)
                {
                    SetWeight(reservation, PagesPerResponse);
                }
                else if (Silo.Bytes >= maxBytes)
                {
                    throw new EtcdException(EtcdError.TooManyRequests);
                }
            }
        }
    }

    internal void EndReading(ResponseReservation reservation)
    {
        lock (Silo.Gate)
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
        lock (Silo.Gate)
        {
            reservation.IsDisposed = true;
            Collect(reservation.EncodedKeyValues?.HeldBytes ?? reservation.Copies * reservation.Bytes);
            Charge(-reservation.Copies * reservation.Bytes);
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
        Silo.Garbage += bytes;
        if (Silo.Garbage >= maxBytes / 2)
        {
            Silo.Garbage = 0;
            GC.Collect(GC.MaxGeneration, GCCollectionMode.Forced, blocking: false);
        }
    }

    private void AdmitWaiting()
    {
        var next = Silo.Waiting.First;
        while (HasSiloSpace && next is { } node)
        {
            next = node.Next;
            var budget = (ResponseBudget)node.Value.Reservation.Budget;
            if (budget.HasSpace)
            {
                Silo.Waiting.Remove(node);
                budget._waiting--;

                // A call that has ended may still be in the queue, and would never release an admission.
                if (!node.Value.Reservation.IsDisposed)
                {
                    budget.Admit(node.Value.Reservation);
                }

                node.Value.Admitted.SetResult();
            }
        }
    }

    private void Charge(long bytes)
    {
        _bytes += bytes;
        Silo.Bytes += bytes;
    }

    private void SetWeight(ResponseReservation reservation, int weight)
    {
        _reading += weight - reservation.ReadingWeight;
        Silo.Reading += weight - reservation.ReadingWeight;
        Silo.Unlimited += (weight / PagesPerResponse) - (reservation.ReadingWeight / PagesPerResponse);
        reservation.ReadingWeight = weight;
    }

    private void Admit(ResponseReservation reservation)
    {
        SetWeight(reservation, reservation.IsPage ? 1 : PagesPerResponse);
        _largeCount++;
        Charge(reservation.Copies * SmallBytes);
        reservation.Bytes = SmallBytes;
    }

    private void CancelWait(LinkedListNode<(ResponseReservation, TaskCompletionSource Admitted)> node, CancellationToken cancellationToken)
    {
        lock (Silo.Gate)
        {
            if (node.List is null)
            {
                return;
            }

            Silo.Waiting.Remove(node);
            _waiting--;
        }

        node.Value.Admitted.SetCanceled(cancellationToken);
    }

    // What the budgets of a silo's stores share. The lock also guards their own figures.
    private sealed class Totals
    {
        public readonly Lock Gate = new();
        public readonly Stack<byte[]> Chunks = new();
        public readonly LinkedList<(ResponseReservation Reservation, TaskCompletionSource Admitted)> Waiting = [];
        public long Bytes;
        public int Reading;
        public int Unlimited;
        public long Garbage;
    }
}
