using Google.Protobuf;

namespace Granary.Grains.Usage;

/// <summary>A sampled watcher.</summary>
/// <param name="Key">The first key that it watches, cut off if it is long.</param>
/// <param name="Count">The number of watchers that it stands for.</param>
[GenerateSerializer, Immutable, Alias("Granary.WatcherSample")]
public sealed record WatcherSample([property: Id(0)] ByteString Key, [property: Id(1)] double Count);
