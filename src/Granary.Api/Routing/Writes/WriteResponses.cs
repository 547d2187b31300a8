using Google.Protobuf;
using Granary.Api.Calls;
using Granary.Grains.KeyRanges;
using Granary.Mvcc.Errors;
using Granary.Storage.Replicas.Outcomes;

namespace Granary.Api.Routing.Writes;

/// <summary>Charges the <see cref="ResponseBudget"/> for the responses to writes that no grain on this silo has evaluated.</summary>
/// <remarks>These writes have taken effect, so any error becomes an unknown outcome. It would claim the opposite otherwise.</remarks>
internal static class WriteResponses
{
    /// <summary>Builds a response from history. If the budget is exhausted, it waits for memory and starts over.</summary>
    public static async Task<T> Rebuild<T>(LeaderWrite<T> write, AppliedWrite applied, RequestDeadline deadline)
    {
        var reservation = write.Reservation;
        while (true)
        {
            try
            {
                using var paused = write.IsLong ? deadline.Pause() : default;
                var response = write.Rebuild(applied with { OnRead = reservation?.NewCounter() });
                reservation?.EndReading();
                return response;
            }
            catch (RetryException) when (reservation is not null)
            {
                await WaitForMemory(reservation, deadline);
            }
            catch (EtcdException)
            {
                // A txn has read an old revision that was compacted just before its commit.
                throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
            }
        }
    }

    /// <summary>Reserves memory for a response from another silo, before it is encoded for the client.</summary>
    public static async ValueTask Charge(IMessage response, ResponseReservation reservation, RequestDeadline deadline)
    {
        try
        {
            reservation.Reserve(response.CalculateSize());
        }
        catch (RetryException)
        {
            await WaitForMemory(reservation, deadline);
        }

        reservation.EndReading();
    }

    private static async Task WaitForMemory(ResponseReservation reservation, RequestDeadline deadline)
    {
        try
        {
            await deadline.WaitForMemory(reservation);
        }
        catch (EtcdException)
        {
            throw new EtcdException(EtcdError.Timeout, outcomeUnknown: true);
        }
    }
}
