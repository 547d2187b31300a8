using Granary.Grains.KeyRanges.Reads;
using Granary.Mvcc.Errors;

namespace Granary.Grains.KeyRanges;

/// <summary>
/// The operations of a <see cref="ResponseReservation"/>. They are not members of <see cref="IResponseBudget"/>, because a read reports
/// its size once per key and must not pay for a virtual call each time.
/// </summary>
public static class ResponseReservationExtensions
{
    extension(ResponseReservation reservation)
    {
        /// <summary>Receives the encoded key-values of a large range response; null if they belong in the response object.</summary>
        public ResponseChunks? EncodedKeyValues => (ResponseChunks?)reservation.KeyValues;

        /// <summary>
        /// Creates the reservation for a range whose key-values, if there are many, are encoded for sending as they are read.
        /// </summary>
        public static ResponseReservation OfKeyValues(ResponseBudget budget) => new(budget, copies: 1, new ResponseChunks(budget));

        /// <summary>Creates a buffer for the encoded response.</summary>
        public ResponseChunks NewChunks() => new(BudgetOf(reservation));

        /// <summary>Whether the response is large and has been admitted to the budget.</summary>
        public bool IsTaken => Interlocked.Read(ref reservation.Bytes) > 0;

        /// <summary>
        /// Returns true if a large response is admitted now or already was. Otherwise <c>Take</c> waits for admission.
        /// </summary>
        /// <param name="expectedBytes">The estimated size of a page; null for any other response.</param>
        public bool TryTake(long? expectedBytes = null) => BudgetOf(reservation).TryAdmit(reservation, expectedBytes);

        /// <summary>Waits until a large response is admitted to the budget.</summary>
        /// <exception cref="EtcdException">Too many responses are already waiting.</exception>
        /// <exception cref="OperationCanceledException">The caller canceled the request.</exception>
        public Task Take(CancellationToken cancellationToken) => BudgetOf(reservation).WaitForAdmission(reservation, cancellationToken);

        /// <summary>Reports the response's size so far, and admits it to the budget if it has become large.</summary>
        /// <param name="bytes">The size so far.</param>
        /// <param name="expectedBytes">The estimated size of a page that will be large.</param>
        /// <exception cref="RetryException">The budget is exhausted. The caller waits (<c>Take</c>), and reads from scratch.</exception>
        /// <exception cref="OperationCanceledException">The response is no longer needed.</exception>
        public void Reserve(long bytes, long? expectedBytes = null)
        {
            if ((expectedBytes is not null || bytes > ResponseBudget.SmallBytes) && !reservation.TryTake(expectedBytes))
            {
                throw new RetryException(RetryReason.NoMemory);
            }

            reservation.GrowTo(bytes);
        }

        /// <summary>Creates a callback for one read of the response, which passes each additional part to <c>Reserve</c>.</summary>
        public Action<long> NewCounter()
        {
            var bytes = 0L;
            return more => reservation.Reserve(bytes += more);
        }

        /// <summary>Reports the response's size so far.</summary>
        /// <exception cref="OperationCanceledException">The response is no longer needed.</exception>
        public void GrowTo(long bytes) => BudgetOf(reservation).Grow(reservation, bytes);

        /// <summary>Reports that the response has been read, so that another read may start.</summary>
        public void EndReading() => BudgetOf(reservation).EndReading(reservation);
    }

    private static ResponseBudget BudgetOf(ResponseReservation reservation) => (ResponseBudget)reservation.Budget;
}
