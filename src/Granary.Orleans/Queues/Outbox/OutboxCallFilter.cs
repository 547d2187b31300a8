using System.Runtime.CompilerServices;
using Granary.Orleans.Internals;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Outbox;

/// <summary>Tells a grain's outbox when each call starts and how it ends. Timers and reminders are calls too.</summary>
/// <remarks>
/// It must be the innermost filter, because an application's filter can turn an exception into a result, or run the call again. Orleans
/// orders filters by their registration, and the application's usually come later, so this one joins Orleans' list when the silo starts.
/// </remarks>
internal sealed class OutboxCallFilter(IServiceProvider services) : IIncomingGrainCallFilter, ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services)
    {
        OrleansInternals.CallFilters.Check(services);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, OutboxCallFilter>());
    }

    // By the first stage Orleans has made its list, and has received no call.
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(nameof(OutboxCallFilter), ServiceLifecycleStage.First, _ =>
    {
        FiltersOf(services.GetRequiredService(Type.GetType(OrleansInternals.RuntimeClientType)!)).Add(this);
        return Task.CompletedTask;
    });

    public Task Invoke(IIncomingGrainCallContext context) =>
        context.TargetContext.GetComponent<GrainOutbox>() is { } outbox ? Run(context, outbox) : context.Invoke();

    private static async Task Run(IIncomingGrainCallContext context, GrainOutbox outbox)
    {
        using var call = OutboxCall.Begin();
        try
        {
            await context.Invoke();
        }
        catch (Exception exception)
        {
            outbox.OnFailed(call, exception, isRepeated: context.InterfaceName == OrleansInternals.SubscriberInterface);
            throw;
        }
    }

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "grainCallFilters")]
    private static extern ref List<IIncomingGrainCallFilter> FiltersOf(
        [UnsafeAccessorType(OrleansInternals.RuntimeClientType)] object client);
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
