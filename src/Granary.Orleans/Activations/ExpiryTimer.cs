using Orleans;

namespace Granary.Orleans.Activations;

/// <summary>Ends an activation when the first of its states expires, so that its timers stop and its fields are discarded too.</summary>
internal sealed class ExpiryTimer(UnitsOfWork silo) : IDisposable
{
    public static readonly DeactivationReason Reason = new(DeactivationReasonCode.ApplicationRequested, "Its state has expired.");

    // A timer cannot wait much longer.
    private static readonly TimeSpan MaxDelay = TimeSpan.FromDays(40);

    private ITimer? _timer;

    public void Set(UnitOfWork unit, DateTimeOffset? time)
    {
        // The timer must not keep the context of the call that creates it.
        using var flow = ExecutionContext.IsFlowSuppressed() ? default : ExecutionContext.SuppressFlow();
        var never = Timeout.InfiniteTimeSpan;
        _timer ??= silo.Clock.CreateTimer(static unit => ((UnitOfWork)unit!).Deactivate(Reason), unit, never, never);
        var left = time - silo.Clock.GetUtcNow();
        _timer.Change(left is null ? never : TimeSpan.FromTicks(Math.Clamp(left.Value.Ticks, 0, MaxDelay.Ticks)), never);
    }

    public void Dispose() => _timer?.Dispose();
}
