using System.Text;
using Granary.Hosting.Internals;
using Granary.Hosting.Startup;
using Granary.Streams.Registry;

namespace Granary.Hosting.SharedSilo;

/// <summary>Keeps an application's call filters from breaking the calls that Granary makes on its own behalf.</summary>
/// <remarks>
/// They do not see the store's calls to its own grains. They do wrap the delivery of a subscription, which runs the application's handler,
/// but cannot reject it: it has no caller whose context they could check. Every call of an Orleans client passes them, as they may
/// authorize it.
/// </remarks>
internal sealed class ApplicationFilters(StoreGrainTypes storeGrains)
{
    private static readonly byte[] HostedClient = Encoding.UTF8.GetBytes(OrleansInternals.HostedClientPrefix);

    /// <param name="added">The application's registrations.</param>
    public static void AddTo(IServiceCollection services, IEnumerable<ServiceDescriptor> added)
    {
        OrleansInternals.HostedClientId.Check(services);
        services.AddSingleton<ApplicationFilters>();

        // Orleans' own filters propagate traces, which should continue into the store.
        var core = typeof(IClusterClient).Assembly;
        foreach (var service in added.Where(service => !service.IsKeyedService && service.ImplementationType?.Assembly != core))
        {
            if (service.ServiceType == typeof(IIncomingGrainCallFilter))
            {
                services.Decorate<IIncomingGrainCallFilter>(
                    service, static (filter, provider) => new Incoming(filter.Invoke, provider.GetRequiredService<ApplicationFilters>()));
            }
            else if (service.ServiceType == typeof(IOutgoingGrainCallFilter))
            {
                services.Decorate<IOutgoingGrainCallFilter>(
                    service, static (filter, provider) => new Outgoing(filter.Invoke, provider.GetRequiredService<ApplicationFilters>()));
            }
        }
    }

    // A silo's services call grains as its hosted client.
    private static bool IsOrleansClient(GrainId? source) => source is { } id && id.IsClient() && !id.Key.AsSpan().StartsWith(HostedClient);

    private static bool IsDelivery(IGrainCallContext call) => call.InterfaceName switch
    {
        "Granary.Streams.Subscribers.IDeliveryExtension" => true,

        // This interface is public, so the application can call it too. An earlier release calls it from a grain.
        "Granary.Orleans.IGranarySubscriber" => call.SourceId is { } source && !source.IsClient()
            ? source.Type.ToString() == "subscription"
            : RequestContext.Get(ISubscriberAdapter.ContextKey) is true,
        _ => false,
    };

    // A check of the context fails immediately. A later failure, such as one of the filter's database, must cause a redelivery.
    private static Task Deliver<TCall>(TCall call, Func<TCall, Task> filter)
        where TCall : IGrainCallContext
    {
        var filtered = Filter();
        var isRejected = filtered.Exception is not null && call.Response is null;
        return isRejected ? call.Invoke() : filtered;

        async Task Filter() => await filter(call);
    }

    private Task Apply<TCall>(TCall call, Func<TCall, Task> filter)
        where TCall : IGrainCallContext
    {
        if (IsOrleansClient(call.SourceId))
        {
            return filter(call);
        }

        if (storeGrains.Contains(call.TargetId.Type))
        {
            return call.Invoke();
        }

        return IsDelivery(call) ? Deliver(call, filter) : filter(call);
    }

    private sealed class Incoming(Func<IIncomingGrainCallContext, Task> filter, ApplicationFilters rules) : IIncomingGrainCallFilter
    {
        public Task Invoke(IIncomingGrainCallContext context) => rules.Apply(context, filter);
    }

    private sealed class Outgoing(Func<IOutgoingGrainCallContext, Task> filter, ApplicationFilters rules) : IOutgoingGrainCallFilter
    {
        public Task Invoke(IOutgoingGrainCallContext context) => rules.Apply(context, filter);
    }
}
