using Granary.Orleans.Due;
using Granary.Orleans.Internals;
using Granary.Orleans.Queues;
using Granary.Orleans.Queues.Readers;
using Granary.Orleans.Queues.Subscribers;
using Granary.Orleans.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Orleans;
using Orleans.Hosting;
using Orleans.Providers;
using Orleans.Runtime;
using Orleans.Streams;

namespace Granary.Orleans;

/// <summary>
/// A persistent stream provider whose queues are in Granary or etcd. An item whose <c>OnNextAsync</c> has completed reaches each subscriber
/// at least once, in its producer's order, or becomes a <see cref="DeadLetter"/>.
/// </summary>
/// <example>
/// <code>
/// await this.GetStreamProvider(GranaryQueueStreams.ProviderName).GetStream&lt;Order&gt;("orders", customer).OnNextAsync(order);
/// </code>
/// </example>
public static class GranaryQueueStreams
{
    /// <summary>The name of the provider that <c>UseGranary()</c> adds.</summary>
    public const string ProviderName = "granary-queues";

    private static readonly string CountRule = $"GranaryQueueOptions.QueueCount must be between 1 and {QueueLayout.MaxCount}.";

    internal static void AddTo(ISiloBuilder builder, string name, Action<GranaryQueueOptions>? configure)
    {
        if (TryAdd(builder.Services, name, configure))
        {
            OrleansInternals.SubscriberCalls.Check(builder.Services);
            OrleansInternals.PubSub.Check(builder.Services);
            builder.AddPersistentStreams(name, AdapterOf, static _ => { });
            AddSubscribers(builder.Services);
            AddReaders(builder.Services, name);
            DueReaders.Add(builder.Services, host => host.GetRequiredKeyedService<QueueServices>(name).Scheduled);
        }
    }

    internal static void AddTo(IClientBuilder builder, string name, Action<GranaryQueueOptions>? configure)
    {
        if (TryAdd(builder.Services, name, configure))
        {
            builder.AddPersistentStreams(name, AdapterOf, static _ => { });
        }
    }

    private static void AddSubscribers(IServiceCollection services)
    {
        SubscriptionStorage.AddTo(services);
        services.TryAddSingleton<SubscriberRecords>();
        services.TryAddSingleton(static host => new QueueSubscribers(host.GetRequiredService<SubscriberRecords>()));
    }

    private static void AddReaders(IServiceCollection services, string name)
    {
        StoreResets.AddTo(services);
        services.TryAddSingleton(new HandlerPacing(TimeProvider.System));
        services.AddKeyedSingleton<SubscriptionLookup>(name).AddKeyedSingleton<QueueReaders>(name);
        services.AddKeyedSingleton<IControllable>(name, static (host, key) => host.GetRequiredKeyedService<QueueReaders>(key));
        services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(host => host.GetRequiredKeyedService<QueueReaders>(name));
    }

    private static IQueueAdapterFactory AdapterOf(IServiceProvider services, string name) =>
        new QueueAdapter(services.GetRequiredKeyedService<QueueServices>(name), services);

    // Returns false if the provider exists already, and has only been configured.
    private static bool TryAdd(IServiceCollection services, string name, Action<GranaryQueueOptions>? configure)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(name);
        var options = services.AddOptions<GranaryQueueOptions>(name).Configure(configure ?? (static _ => { }));
        if (services.Any(service => service.ServiceType == typeof(QueueServices) && name.Equals(service.ServiceKey)))
        {
            return false;
        }

        options.Validate(static one => one.QueueCount is >= 1 and <= QueueLayout.MaxCount, CountRule)
            .Validate(static one => one.MaxBacklogBytes > 0, "GranaryQueueOptions.MaxBacklogBytes must be positive.")
            .Validate(static one => one.RetryTime > TimeSpan.Zero, "GranaryQueueOptions.RetryTime must be positive.");
        services.AllowClientExceptions().AddMetrics();
        AddCallFilter(services);
        services.TryAddSingleton<StoreFaultLog>();
        services.TryAddSingleton<QueueMetrics>();
        services.TryAddSingleton(static host => new GranaryScheduler(host));
        services.AddKeyedSingleton<QueueServices>(name);
        services.AddKeyedSingleton(name, static (provider, key) => new DeadLetters(provider.GetRequiredKeyedService<QueueServices>(key)));
        if (name == ProviderName)
        {
            services.AddSingleton(static provider => provider.GetRequiredKeyedService<DeadLetters>(ProviderName));
        }

        return true;
    }

    // The first filter is the outermost one, so the application's filters see the subscriber's own outcome.
    private static void AddCallFilter(IServiceCollection services)
    {
        if (!services.Any(static service => !service.IsKeyedService && service.ImplementationType == typeof(SubscriberCallFilter)))
        {
            services.Insert(0, ServiceDescriptor.Singleton<IIncomingGrainCallFilter, SubscriberCallFilter>());
        }
    }
}
