using Granary.Streams.Delivery;
using Granary.Streams.Registry;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Serialization;

namespace Granary.Streams.Hosting;

internal static class SubscribingGrains
{
    /// <summary>Adds the grains' side of durable subscriptions, which needs no replica.</summary>
    public static ISiloBuilder AddSubscribingGrains(this ISiloBuilder silo)
    {
        var services = silo.Services;
        services.AddOptions<DurableSubscriptionOptions>().ValidateOnStart()
            .Validate(
                static options => options.CheckpointInterval is { TotalMilliseconds: >= 1, TotalDays: <= 1 },
                "CheckpointInterval must be between a millisecond and a day.")
            .Validate(
                static options => options is { RetryLimit: null, OnRetryLimit: null } or { RetryLimit: >= 0, OnRetryLimit: not null },
                "RetryLimit must be 0 or more, and be set together with OnRetryLimit, which decides whether a commit is skipped.");
        services.AddSingleton<SubscriberChecks>().AddSingleton<HandlerFailures>().AddSingleton<GapRepair>();
        services.AddSingleton<SubscriptionRegistry>();
        services.AddSingleton(ImplicitBindings.OfSilo).AddSingleton<SubscriptionMetrics>().AddSingleton<PartitionOwnership>();
        services.AddClientSubscriber().AddSingleton<KeyStreamProvider, GrainKeyStreams>();
        services.AddOptions<OrleansJsonSerializerOptions>().PostConfigure<KeyStreamProvider>(static (json, provider) =>
        {
            var settings = json.JsonSerializerSettings;
            settings.Converters.Add(new KeyStreamJsonConverter(provider));
            settings.SerializationBinder = settings.SerializationBinder is { } binder ? new RenamedAssemblyBinder(binder) : null;
        });
        return silo.AddGrainExtension<IDeliveryExtension, GrainSubscriber>();
    }
}
