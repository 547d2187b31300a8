namespace Granary.Streams.SiloStream;

/// <summary>An optional service that reports whether the commit stream for grains can have a subscriber.</summary>
/// <param name="Begun">
/// The stream pauses until this task completes. It registers with a grain on any silo, and keeps retrying
/// if that silo is down but not declared dead.
/// </param>
/// <param name="IsUnlikely">Whether only a silo that joins later could subscribe, so that the stream rarely needs to check for one.</param>
internal sealed record GrainDemand(Task Begun, bool IsUnlikely = false);
