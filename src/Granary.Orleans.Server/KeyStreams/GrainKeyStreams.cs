using Granary.Streams.Delivery;
using Granary.Streams.Subscribers;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Provides the streams of keys to the grains of an application that has a silo of its own.</summary>
internal sealed class GrainKeyStreams(IServiceProvider services) : KeyStreamProvider(services)
{
    public const string NoReplica =
        "needs an instance with a replica, and no running instance has one. Start those first. With a separate Granary or etcd, use " +
        "[ImplicitGranarySubscription] or GetGranaryStream of Granary.Orleans instead.";

    private volatile bool _hasSeenReplica;

    public static bool HasReplica(IClusterManifestProvider manifests) =>
        manifests.Current.Silos.Values.Append(manifests.LocalGrainManifest).Any(DeliveryProperties.CanDeliverAny);

    public override ISubscriber CurrentSubscriber(StreamId stream)
    {
        var context = Services.GetRequiredService<IGrainContextAccessor>().GrainContext;
        if (context.GrainId.IsClient() || context.GrainId.IsSystemTarget())
        {
            throw new InvalidOperationException("With UseGranary(), only grains subscribe to keys. Use IGranaryClient.WatchAsync here.");
        }

        _hasSeenReplica = _hasSeenReplica || HasReplica(Services.GetRequiredService<IClusterManifestProvider>());
        return _hasSeenReplica
            ? (ISubscriber)context.GetGrainExtension<IDeliveryExtension>()
            : throw new InvalidOperationException($"The stream {stream} {NoReplica}");
    }
}
