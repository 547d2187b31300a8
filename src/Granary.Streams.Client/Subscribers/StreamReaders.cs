using Orleans;

namespace Granary.Streams.Subscribers;

/// <summary>Creates the readers of a client's subscriptions.</summary>
internal class StreamReaders(IGrainFactory grains)
{
    /// <summary>Orleans chooses the gateway by the grain's key, so a new reader may have another gateway.</summary>
    public virtual IStreamReaderGrain Create() => grains.GetGrain<IStreamReaderGrain>(Guid.NewGuid());
}
