using System.Runtime.CompilerServices;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues.Agent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Queues.Outbox;

/// <summary>Puts an <see cref="OutboxCallFilter"/> on each side of the application's call filters.</summary>
/// <remarks>
/// Such a filter can write the state or fail as a part of the call, which the outer one sees. It can also turn the grain's exception into
/// a result, or run the call again, which only the inner one sees. Orleans orders filters by their registration, and the application may
/// register the last one, so these two join Orleans' list when the silo starts.
/// </remarks>
internal sealed class OutboxFilterOrder(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>
{
    public static void AddTo(IServiceCollection services)
    {
        OrleansInternals.CallFilters.Check(services);
        services.TryAddEnumerable(ServiceDescriptor.Singleton<ILifecycleParticipant<ISiloLifecycle>, OutboxFilterOrder>());
    }

    // By the first stage Orleans has made its list, and has received no call.
    public void Participate(ISiloLifecycle observer) => observer.Subscribe(nameof(OutboxFilterOrder), ServiceLifecycleStage.First, _ =>
    {
        var filters = FiltersOf(services.GetRequiredService(Type.GetType(OrleansInternals.RuntimeClientType)!));
        filters.Insert(filters.FindIndex(static filter => filter is SubscriberCallFilter) + 1, new OutboxCallFilter(isOuter: true));
        filters.Add(new OutboxCallFilter(isOuter: false));
        return Task.CompletedTask;
    });

    [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "grainCallFilters")]
    private static extern ref List<IIncomingGrainCallFilter> FiltersOf(
        [UnsafeAccessorType(OrleansInternals.RuntimeClientType)] object client);
}
