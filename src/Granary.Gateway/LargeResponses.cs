using Granary.Grains.KeyRanges;
using Granary.Hosting.GrpcTransport;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Gateway;

/// <summary>
/// Sends large responses in chunks, at the client's pace. By default, Kestrel copies a whole message into pooled memory that it never releases, and then
/// considers the call complete. A response's reservation is disposed of with its call.
/// </summary>
internal static class LargeResponses
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(20);

    /// <summary>
    /// Waits until a chunk has been written. A client that reads nothing for a long time is disconnected if other responses are waiting for memory.
    /// </summary>
    /// <exception cref="OperationCanceledException">The client has disconnected, or was disconnected.</exception>
    public static async Task GetsOn(Task sending, HttpContext context)
    {
        while (!sending.IsCompleted)
        {
            await sending.WaitAsync(WaitTimeout, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            context.RequestAborted.ThrowIfCancellationRequested();
            if (!sending.IsCompleted && context.RequestServices.GetRequiredService<ResponseBudget>().WaitingCount > 0)
            {
                context.Abort();
                throw new OperationCanceledException("The client is not reading its response while other large responses wait for memory.");
            }
        }
    }

    // The key-values and the message as usual, the gateway's copy of the message, and the JSON, estimated at twice the message size.
    private const int CopiesForJson = 5;

    /// <summary>Creates the reservation for a call whose response may be large.</summary>
    /// <param name="budget">The budget to reserve from.</param>
    /// <param name="call">The call.</param>
    /// <param name="isAsRead">Whether it is a range whose key-values can be encoded as they are read.</param>
    public static ResponseReservation Share(ResponseBudget budget, ServerCallContext call, bool isAsRead = false) => call.Feature<IHttpResponseBodyFeature>() switch
    {
        InnerResponse => new(budget, CopiesForJson),
        not null when isAsRead => ResponseReservation.OfKeyValues(budget),
        _ => new(budget),
    };

    /// <summary>Keeps a call's reservation, if it took one, until the client has the response. Call it before the response is written.</summary>
    public static void Hold(ServerCallContext call, ResponseReservation? reservation)
    {
        if (reservation is null || !reservation.IsTaken)
        {
            return;
        }

        call.HoldUntilEnd(reservation);

        // A gateway call's response goes to the gateway, which converts it to JSON.
        if (call.Feature<IHttpResponseBodyFeature>() is { } body and not InnerResponse)
        {
            var held = new HeldBody(body, reservation);
            var features = call.Http().Features;
            features.Set(held);
            features.Set<IHttpResponseBodyFeature>(held);
        }
    }
}
