using System.Runtime.CompilerServices;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues.Readers;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Runtime;

namespace Granary.Orleans.Activations;

/// <summary>Reports the start, the failure and the end of each call to its activation's <see cref="UnitOfWork"/>.</summary>
/// <remarks>
/// There is one on each side of the application's filters. Such a filter can write the state or fail as a part of the call, which the outer
/// one sees. It can also turn the grain's exception into a result, or run the call again, which only the inner one sees. Orleans orders
/// filters by their registration, and the application may register the last one, so these two join Orleans' list when the silo starts.
/// </remarks>
internal sealed class CallFilter(bool isOuter) : IIncomingGrainCallFilter
{
    public static void AddTo(IServiceCollection services)
    {
        OrleansInternals.CallFilters.Check(services);
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, Installation>();
    }

    /// <summary>Awaits a part of the current call.</summary>
    public static async Task Observe(Task invocation, UnitOfWork unit)
    {
        try
        {
            await invocation;
        }
        catch (Exception failure)
        {
            unit.OnFailed(failure);
            throw;
        }
    }

    public Task Invoke(IIncomingGrainCallContext context)
    {
        if (context.TargetContext.GetComponent<UnitOfWork>() is not { } unit)
        {
            return context.Invoke();
        }

        if (isOuter)
        {
            return Run(context, unit);
        }

        ObservedEnumeration.Intercept(context, unit);
        var invocation = MethodCall.IsNeeded(context, unit) ? new MethodCall(context, unit).Start() : context.Invoke();
        return invocation.IsCompletedSuccessfully ? invocation : Observe(invocation, unit);
    }

    private static async Task Run(IIncomingGrainCallContext context, UnitOfWork unit)
    {
        var call = new GrainCall();
        try
        {
            await unit.Begin(call);
            await Observe(context.Invoke(), unit);
        }
        finally
        {
            unit.End(call);
        }
    }

    private sealed class Installation(IServiceProvider services) : ILifecycleParticipant<ISiloLifecycle>
    {
        public void Participate(ISiloLifecycle observer) => StartStep.InstallCallFilters.Run(observer, _ =>
        {
            var filters = FiltersOf(services.GetRequiredService(Type.GetType(OrleansInternals.RuntimeClientType)!));
            filters.Insert(filters.FindIndex(static filter => filter is SubscriberCallFilter) + 1, new CallFilter(isOuter: true));
            filters.Add(new CallFilter(isOuter: false));
            return Task.CompletedTask;
        });

        [UnsafeAccessor(UnsafeAccessorKind.Field, Name = "grainCallFilters")]
        private static extern ref List<IIncomingGrainCallFilter> FiltersOf(
            [UnsafeAccessorType(OrleansInternals.RuntimeClientType)] object client);
    }
}
