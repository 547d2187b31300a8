using System.Diagnostics.CodeAnalysis;
using System.Threading.RateLimiting;

namespace Granary.Api.Traffic;

/// <summary>Charges the messages of all streams to a rate that they share with calls, and keeps their debt below a second.</summary>
/// <remarks>
/// A call has a deadline, and is rejected if the debt before it takes longer to pay. Messages have none, so they queue here instead. A
/// large one is sent after its first installment, and the next large one waits until the rest is paid.
/// </remarks>
/// <param name="take">Takes tokens, waits until the earlier debt is paid, and returns whether there was any.</param>
[SuppressMessage("Design", "CA1001", Justification = "Neither limiter has a wait handle, and streams outlast a change of the limits.")]
internal sealed class StreamPacer(long perSecond, Func<long, CancellationToken, ValueTask<bool>> take)
{
    private readonly int _installment = InstallmentOf(perSecond);
    private readonly SemaphoreSlim _largeMessage = new(1);
    private readonly ConcurrencyLimiter _debt = new(new() { PermitLimit = 2 * InstallmentOf(perSecond), QueueLimit = int.MaxValue });

    /// <summary>Waits for a message's turn, and returns whether that has delayed it.</summary>
    public async ValueTask<bool> Pace(long amount, CancellationToken cancellationToken)
    {
        if (amount <= _installment)
        {
            return await Pay(amount, cancellationToken);
        }

        await _largeMessage.WaitAsync(cancellationToken);
        var unpaid = 0L;
        try
        {
            var isDelayed = await Pay(_installment, cancellationToken);
            unpaid = amount - _installment;
            return isDelayed;
        }
        finally
        {
            // Not awaited: it only takes tokens, and ends when they are paid or the limit is lifted.
            _ = PayRest(unpaid);
        }
    }

    private static int InstallmentOf(long perSecond) => (int)Math.Clamp(perSecond / 4, 1, int.MaxValue / 4);

    private async ValueTask<bool> Pay(long amount, CancellationToken cancellationToken)
    {
        using var lease = await _debt.AcquireAsync((int)amount, cancellationToken);
        return await take(amount, cancellationToken);
    }

    private async Task PayRest(long amount)
    {
        try
        {
            for (; amount > 0; amount -= _installment)
            {
                await Pay(Math.Min(amount, _installment), CancellationToken.None);
            }
        }
        finally
        {
            _largeMessage.Release();
        }
    }
}
