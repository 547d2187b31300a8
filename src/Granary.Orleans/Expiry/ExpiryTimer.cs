using Granary.Orleans.Due;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Expiry;

/// <summary>Ends an activation when the first of its states expires, so that its timers stop and its fields are discarded too.</summary>
internal sealed class ExpiryTimer : IDisposable
{
    public static readonly DeactivationReason Reason = new(DeactivationReasonCode.ApplicationRequested, "Its state has expired.");

    // A timer cannot wait much longer.
    private static readonly TimeSpan MaxDelay = TimeSpan.FromDays(40);

    private readonly Dictionary<string, DateTimeOffset?> _times = new(capacity: 1);
    private readonly TimeProvider _clock;
    private readonly ITimer _timer;

    public ExpiryTimer(IGrainContextAccessor contexts, IServiceProvider services)
    {
        _clock = DueReaders.ClockOf(services);

        // The timer must not keep the context of the call that creates it.
        using var flow = ExecutionContext.IsFlowSuppressed() ? default : ExecutionContext.SuppressFlow();
        var never = Timeout.InfiniteTimeSpan;
        _timer = _clock.CreateTimer(static grain => ((IGrainContext)grain!).Deactivate(Reason), contexts.GrainContext, never, never);
    }

    public void Set(string stateName, DateTimeOffset? time)
    {
        _times[stateName] = time;
        var left = _times.Values.Min() - _clock.GetUtcNow();
        var delay = left is null ? Timeout.InfiniteTimeSpan : TimeSpan.FromTicks(Math.Clamp(left.Value.Ticks, 0, MaxDelay.Ticks));
        _timer.Change(delay, Timeout.InfiniteTimeSpan);
    }

    public void Dispose() => _timer.Dispose();
}
