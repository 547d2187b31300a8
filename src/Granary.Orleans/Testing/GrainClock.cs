using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Testing;

/// <summary>A test's clock as that of Orleans' grain timers. System targets have such timers too, which must keep the real time.</summary>
internal sealed class GrainClock(TimeProvider clock, IServiceProvider services) : TimeProvider
{
    public override TimeZoneInfo LocalTimeZone => clock.LocalTimeZone;

    public override long TimestampFrequency => clock.TimestampFrequency;

    public override long GetTimestamp() => clock.GetTimestamp();

    public override DateTimeOffset GetUtcNow() => clock.GetUtcNow();

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var isOfOrleans = services.GetRequiredService<IGrainContextAccessor>().GrainContext is ISystemTarget;
        return (isOfOrleans ? System : clock).CreateTimer(callback, state, dueTime, period);
    }
}
