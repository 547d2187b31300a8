namespace Granary.Streams;

/// <summary>An optional service that pauses the commit stream for grains until the cluster can have a subscriber.</summary>
/// <remarks>The stream registers with a grain on any silo, and keeps retrying if that silo is down but not declared dead.</remarks>
internal sealed record GrainDemand(Task Begun);
