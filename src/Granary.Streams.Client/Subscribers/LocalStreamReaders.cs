using Microsoft.Extensions.DependencyInjection;

namespace Granary.Streams.Subscribers;

/// <summary>Serves a silo's own services without a grain. Such a silo refuses the reads of all other callers.</summary>
/// <remarks>An application reads its store without a login, and any program that reaches its ports can call a grain.</remarks>
internal sealed class LocalStreamReaders(IGrainFactory grains, IServiceProvider services) : StreamReaders(grains)
{
    public override IStreamReaderGrain Create() => ActivatorUtilities.CreateInstance<CursorReader>(services);
}
