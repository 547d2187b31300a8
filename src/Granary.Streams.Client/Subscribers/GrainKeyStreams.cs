using Microsoft.Extensions.DependencyInjection;
using Orleans.Runtime;

namespace Granary.Streams.Subscribers;

/// <summary>Provides the streams of keys to the grains and services of an application.</summary>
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
