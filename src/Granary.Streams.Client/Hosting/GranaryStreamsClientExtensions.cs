using Granary.Grains.Serialization;
using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Orleans.Hosting;
using Orleans.Streams;

namespace Granary.Streams;

/// <summary>Adds the commit streams to an Orleans client.</summary>
public static class GranaryStreamsClientExtensions
{
    /// <summary>
    /// Lets an Orleans client of a Granary cluster subscribe to keys and prefixes. Its subscriptions are not stored, and end with it.
    /// </summary>
    public static IClientBuilder AddGranaryStreams(this IClientBuilder client)
    {
        ArgumentNullException.ThrowIfNull(client);
        ProtobufCodec.AddTo(client.Services);
        client.Services.AddClientSubscriber().AddSingleton<KeyStreamProvider>();
        return client;
    }

    internal static IServiceCollection AddClientSubscriber(this IServiceCollection services) => services
        .AddSingleton<StreamReaders>()
        .AddSingleton<ClientSubscriber>()
        .AddKeyedSingleton<IStreamProvider>(
            CommitStream.ProviderName, static (provider, _) => provider.GetRequiredService<KeyStreamProvider>())
        .AddHostedService(static provider => provider.GetRequiredService<ClientSubscriber>());
}
