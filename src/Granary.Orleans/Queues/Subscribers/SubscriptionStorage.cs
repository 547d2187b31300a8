using Granary.Orleans.Internals;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans.Providers;
using Orleans.Storage;

namespace Granary.Orleans.Queues.Subscribers;

/// <summary>Keeps the queues' explicit subscriptions in the store if the silo's <c>PubSubStore</c> is in memory.</summary>
/// <remarks>
/// Orleans prefers a grain storage with the stream provider's name, and only its lookup of that gets these services. The storage has the
/// keys of Granary's own <c>PubSubStore</c>, so the subscriptions stay when the application switches to that.
/// </remarks>
internal sealed class SubscriptionStorage(IServiceProvider host) : IKeyedServiceProvider
{
    private const string Name = ProviderConstants.DEFAULT_PUBSUB_PROVIDER_NAME;

    private IGrainStorage Durable => field ??= host.GetKeyedService<IGrainStorage>(Name) is { } registered && !IsInMemory(registered)
        ? registered
        : ActivatorUtilities.CreateInstance<GranaryGrainStorage>(
            host, Name, host.GetRequiredService<IOptionsMonitor<GranaryGrainStorageOptions>>().Get(Name));

    /// <summary>Must follow Orleans' own registrations for streams.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (OrleansInternals.PubSubStorage.Check(services) && !services.Any(static one => one.ServiceType == typeof(SubscriptionStorage)))
        {
            var lookup = Type.GetType(OrleansInternals.PubSubStorageType)!;
            DefaultStateSerializer.AddTo(services);
            services.AddSingleton<SubscriptionStorage>();
            services.AddSingleton(
                lookup, host => ActivatorUtilities.CreateInstance(host, lookup, host.GetRequiredService<SubscriptionStorage>()));
        }
    }

    /// <summary>Returns the storage of a queue provider's subscriptions, and its name.</summary>
    public (IGrainStorage Storage, string Name) Of(string provider) =>
        host.GetKeyedService<IGrainStorage>(provider) is { } own && !IsInMemory(own) ? (own, provider) : (Durable, Name);

    public object? GetService(Type serviceType) => host.GetService(serviceType);

    public object? GetKeyedService(Type serviceType, object? serviceKey) =>
        serviceType == typeof(IGrainStorage) && serviceKey is string name && host.GetKeyedService<QueueServices>(name) is not null
            ? Of(name).Storage
            : ((IKeyedServiceProvider)host).GetKeyedService(serviceType, serviceKey);

    public object GetRequiredKeyedService(Type serviceType, object? serviceKey) => host.GetRequiredKeyedService(serviceType, serviceKey);

    // That provider is an optional package.
    private static bool IsInMemory(IGrainStorage storage) =>
        storage.GetType().FullName?.StartsWith("Orleans.Storage.MemoryGrainStorage", StringComparison.Ordinal) is true;
}
