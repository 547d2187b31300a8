using Granary.Streams.Subscribers;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Orleans.Configuration;
using Orleans.Providers;
using Orleans.Providers.Streams.Common;
using Orleans.Runtime;
using Orleans.Serialization;
using Orleans.Streams;

namespace Granary.Streams.Hosting;

/// <summary>
/// Serves the streams of keys and the stream of the silo under one provider name. It is a subclass and not a wrapper, because Orleans
/// casts the provider of a persistent stream to its own types.
/// </summary>
internal sealed class SiloStreamProvider(IServiceProvider services) : PersistentStreamProvider(
    CommitStream.ProviderName,
    services.GetOptionsByName<StreamPubSubOptions>(CommitStream.ProviderName),
    services.GetOptionsByName<StreamLifecycleOptions>(CommitStream.ProviderName),
    services.GetRequiredService<IProviderRuntime>(),
    services.GetRequiredService<DeepCopier>(),
    services.GetRequiredService<ILogger<PersistentStreamProvider>>()), IStreamProvider
{
    private readonly KeyStreamProvider _keys = services.GetRequiredService<KeyStreamProvider>();

    IAsyncStream<T> IStreamProvider.GetStream<T>(StreamId streamId) =>
        CommitStream.IsOfSilo(streamId) ? GetStream<T>(streamId) : _keys.GetStream<T>(streamId);
}
