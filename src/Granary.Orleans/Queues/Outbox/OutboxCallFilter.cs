using Granary.Orleans.Internals;
using Orleans;

namespace Granary.Orleans.Queues.Outbox;

/// <summary>Tells a grain's outbox when each call starts and how it ends. Timers and reminders are calls too.</summary>
/// <param name="isOuter">Whether it runs before the application's filters; see <see cref="OutboxFilterOrder"/>.</param>
internal sealed class OutboxCallFilter(bool isOuter) : IIncomingGrainCallFilter
{
    public Task Invoke(IIncomingGrainCallContext context) =>
        context.TargetContext.GetComponent<GrainOutbox>() is { } outbox ? Run(context, outbox) : context.Invoke();

    private async Task Run(IIncomingGrainCallContext context, GrainOutbox outbox)
    {
        using var begun = isOuter ? OutboxCall.Begin() : null;
        var call = OutboxCall.Current;
        try
        {
            await context.Invoke();
        }
        catch (Exception exception) when (call is not null)
        {
            outbox.OnFailed(call, exception, isRepeated: context.InterfaceName == OrleansInternals.SubscriberInterface);
            throw;
        }
    }
}

/// <summary>One call of a grain that has an outbox.</summary>
internal sealed class OutboxCall : IDisposable
{
    private static readonly AsyncLocal<OutboxCall?> OfFlow = new();

    /// <summary>Null during the activation, and in work that has outlasted its call.</summary>
    public static OutboxCall? Current => OfFlow.Value is { IsRunning: true } call ? call : null;

    public bool IsRunning { get; private set; } = true;

    public static OutboxCall Begin() => OfFlow.Value = new OutboxCall();

    public void Dispose() => IsRunning = false;
}
