using Granary.Grains.Responses;
using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges;

/// <summary>Limits the memory of a silo's large responses, from when they are read until they have been sent.</summary>
/// <remarks>
/// A response's size is known only after it has been read, so there are two ways in:
/// <list type="number">
/// <item>While the budget has memory, a few responses at a time are <i>reading</i>, in order of arrival. They may grow to any size.</item>
/// <item>Any other response may be <i>passing</i>, within an additional quarter of the budget. If it outgrows that, it is discarded and
/// waits. A page therefore waits neither for a huge response nor for a slow client that has the whole budget.</item>
/// </list>
/// </remarks>
/// <param name="maxBytes">At or above this many bytes, no further response starts reading.</param>
/// <param name="maxReading">The maximum number of responses that are reading.</param>
/// <param name="maxWaiting">The maximum number of waiting responses. Further ones are rejected.</param>
public sealed class ResponseBudget(long maxBytes, int maxReading, int maxWaiting = 1000) : IResponseBudget
{
    // It covers the pages of Kubernetes, and bounds what a huge response reads in vain.
    private const long MaxPassingBytes = 16 << 20;

    // This store's part of the silo's figures.
    private long _bytes;
    private long _passingBytes;
    private int _reading;
    private int _waiting;
    private long _largeCount;

    /// <summary>The bytes that the large responses of all stores currently use.</summary>
    public long Bytes => Interlocked.Read(ref Silo.Bytes);

    /// <summary>The number of large responses so far.</summary>
    public long LargeCount => Interlocked.Read(ref _largeCount);

    /// <summary>The number of responses that are currently waiting.</summary>
    public int WaitingCount => Volatile.Read(ref _waiting);

    public ChunkPool Chunks { get; private init; } = new(maxBytes);

    /// <summary>Whether a response of any store waits for memory that this store's responses could release.</summary>
    public bool IsContended
    {
        get
        {
            lock (Silo.Gate)
            {
                return (_waiting > 0 && !HasMemory) || (Silo.Waiting.Count > 0 && Silo.Bytes >= maxBytes);
            }
        }
    }

    private Totals Silo { get; init; } = new();

    private int Divisor { get; init; } = 1;

    private bool HasMemory => Silo.Bytes < maxBytes && Divisor * _bytes < maxBytes;

    // Each reader can exceed the budget by its whole size, so the last half of the budget admits only one.
    private bool MayRead => HasMemory && Silo.Reading < (Silo.Bytes < maxBytes / 2 ? maxReading : 1) && Divisor * _reading < maxReading;

    /// <summary>Returns the budget of a named store, which is admitted while it uses less than half of this one.</summary>
    public ResponseBudget ForStore() => new(maxBytes, maxReading, maxWaiting) { Silo = Silo, Chunks = Chunks, Divisor = 2 };

    public bool TryGrow(ResponseReservation reservation, long bytes)
    {
        lock (Silo.Gate)
        {
            if (reservation.IsDisposed)
            {
                throw new OperationCanceledException();
            }

            _largeCount += reservation.Bytes == 0 ? 1 : 0;
            reservation.Bytes = Math.Max(reservation.Bytes, bytes);
            if (reservation.Copies * bytes <= reservation.ChargedBytes || TryAdmit(reservation, isFirstInLine: _waiting == 0))
            {
                return true;
            }

            Discard(reservation);
            return false;
        }
    }

    public async Task WaitForMemory(ResponseReservation reservation, CancellationToken cancellationToken)
    {
        var waiter = new Waiter(this, reservation, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (Silo.Gate)
        {
            EtcdException.ThrowIf(_waiting >= maxWaiting ? EtcdError.TooManyRequests : null);
            _waiting++;
            Silo.Waiting.Add(waiter);
            AdmitWaiting();
        }

        // A canceled call disposes of its reservation, which removes it from the queue.
        await waiter.Admitted.Task.WaitAsync(cancellationToken);
    }

    public void EndReading(ResponseReservation reservation)
    {
        lock (Silo.Gate)
        {
            // A slow client must not keep the memory for passing responses while the budget has enough.
            Charge(reservation, reservation.ChargedBytes, isPassing: reservation.IsPassing && !HasMemory);
            AdmitWaiting();
        }
    }

    public void ReleaseSent(ResponseReservation reservation, long bytes)
    {
        lock (Silo.Gate)
        {
            Charge(reservation, Math.Max(0, reservation.ChargedBytes - bytes), reservation.IsPassing);
            AdmitWaiting();
        }
    }

    public void Release(ResponseReservation reservation)
    {
        lock (Silo.Gate)
        {
            reservation.IsDisposed = true;
            Discard(reservation);
        }
    }

    private static long PassingBytesOf(ResponseReservation reservation) => reservation.IsPassing ? reservation.ChargedBytes : 0;

    private void Discard(ResponseReservation reservation)
    {
        Chunks.AddGarbage(reservation.EncodedKeyValues?.HeldBytes ?? reservation.ChargedBytes);
        Charge(reservation, bytes: 0, isPassing: false);
        AdmitWaiting();
    }

    private bool TryAdmit(ResponseReservation reservation, bool isFirstInLine, int headroom = 1)
    {
        var bytes = reservation.Copies * reservation.Bytes;
        var isReading = reservation.IsReading || (isFirstInLine && MayRead);
        var limit = maxBytes / 4 / Divisor;
        var free = Math.Min(limit - _passingBytes, (maxBytes / 4) - Silo.PassingBytes) + PassingBytesOf(reservation);
        var toPass = Math.Max(bytes, Math.Min(headroom * bytes, limit));
        if (!isReading && (reservation.Bytes > MaxPassingBytes || toPass > free))
        {
            return false;
        }

        Charge(reservation, isReading ? bytes : toPass, isPassing: !isReading, isReading);
        return true;
    }

    // A waiter passes only with space to double, so that a huge response is discarded only a few times.
    private void AdmitWaiting() => Silo.Waiting.RemoveAll(static waiter =>
    {
        var isOver = waiter.Reservation.IsDisposed || waiter.Budget.TryAdmit(waiter.Reservation, isFirstInLine: true, headroom: 2);
        if (isOver)
        {
            waiter.Budget._waiting--;
            waiter.Admitted.SetResult();
        }

        return isOver;
    });

    private void Charge(ResponseReservation reservation, long bytes, bool isPassing, bool isReading = false)
    {
        var readers = (isReading ? 1 : 0) - (reservation.IsReading ? 1 : 0);
        _reading += readers;
        Silo.Reading += readers;
        _bytes += bytes - reservation.ChargedBytes;
        Silo.Bytes += bytes - reservation.ChargedBytes;
        var passing = (isPassing ? bytes : 0) - PassingBytesOf(reservation);
        _passingBytes += passing;
        Silo.PassingBytes += passing;
        reservation.ChargedBytes = bytes;
        reservation.IsPassing = isPassing;
        reservation.IsReading = isReading;
    }

    private sealed record Waiter(ResponseBudget Budget, ResponseReservation Reservation, TaskCompletionSource Admitted);

    // What the budgets of a silo's stores share. The lock also guards their own figures.
    private sealed class Totals
    {
        public readonly Lock Gate = new();
        public readonly List<Waiter> Waiting = [];
        public long Bytes;
        public long PassingBytes;
        public int Reading;
    }
}
