using Granary.Grains.KeyRanges;
using Granary.Server.Gateway;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;

namespace Granary.Server.Facade;

/// <summary>
/// Sends large answers piece by piece, at the client's pace: of itself the server puts a message as a whole into memory that it keeps for
/// others, and takes the call for ended when it is there. The share of the answer is disposed with the call.
/// </summary>
internal static class LargeAnswers
{
    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(20);

    /// <summary>Waits until a piece of an answer is on its way. Who reads nothing for long is cut off when others wait for the memory that it holds.</summary>
    /// <exception cref="OperationCanceledException">The client has left, or was cut off.</exception>
    public static async Task GetsOn(Task sending, HttpContext context)
    {
        while (!sending.IsCompleted)
        {
            await sending.WaitAsync(Patience, context.RequestAborted).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            context.RequestAborted.ThrowIfCancellationRequested();
            if (!sending.IsCompleted && context.RequestServices.GetRequiredService<AnswerBudget>().WaitingCount > 0)
            {
                context.Abort();
                throw new OperationCanceledException("The client is not reading its response while other large responses wait for memory.");
            }
        }
    }

    // Pairs and message as ever, the message as the gateway reads it, and its JSON, for which twice the message's bytes are taken.
    private const int CopiesForJson = 5;

    /// <summary>The share of a call whose answer may be large.</summary>
    /// <param name="budget">Whose share it is.</param>
    /// <param name="call">The call.</param>
    /// <param name="isAsRead">Whether it is a range whose pairs can be sent as they are read.</param>
    public static AnswerShare Share(AnswerBudget budget, ServerCallContext call, bool isAsRead = false) => call.Feature<IHttpResponseBodyFeature>() switch
    {
        InnerResponse => new(budget, CopiesForJson),
        not null when isAsRead => AnswerShare.OfPairs(budget),
        _ => new(budget),
    };

    /// <summary>Has a call hold its share, if it took one, until its answer, which is yet to be written, is with the client.</summary>
    public static void Hold(ServerCallContext call, AnswerShare? share)
    {
        if (share is null || !share.IsTaken)
        {
            return;
        }

        call.HoldUntilEnd(share);

        // What the gateway calls is written for the gateway, which makes JSON of it.
        if (call.Feature<IHttpResponseBodyFeature>() is { } body and not InnerResponse)
        {
            var held = new HeldBody(body, share);
            var features = call.Http().Features;
            features.Set(held);
            features.Set<IHttpResponseBodyFeature>(held);
        }
    }
}
