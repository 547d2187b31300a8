namespace Granary.Grains.Usage;

/// <summary>Bounded samples of a member's recent requests and of its watchers.</summary>
/// <param name="Requests">The requests.</param>
/// <param name="IsEstimate">Whether any request, or any key of a request, is left out.</param>
/// <param name="Watchers">The watchers.</param>
[GenerateSerializer, Immutable, Alias("Granary.MemberLoad")]
public sealed record MemberLoad([property: Id(0)] RequestSample[] Requests, [property: Id(1)] bool IsEstimate, [property: Id(2)] WatcherSample[] Watchers);
