using Granary.Streams.Subscribers;

namespace Granary.Orleans.Server.KeyStreams;

/// <summary>Provides the streams of keys to the grains and services of an application that has a silo of its own.</summary>
internal sealed class GrainKeyStreams(IServiceProvider services) : KeyStreamProvider(services)
{
    public override ISubscriber CurrentSubscriber(StreamId stream)
    {
        var context = Services.GetRequiredService<IGrainContextAccessor>().GrainContext;
        return context.GrainId.IsClient() || context.GrainId.IsSystemTarget()
            ? base.CurrentSubscriber(stream)
            : (ISubscriber)context.GetGrainExtension<IDeliveryExtension>();
    }
}
