using Granary.Client;
using Orleans;

namespace Granary.Orleans;

/// <summary>A batch of changes to the keys that map to one grain.</summary>
/// <param name="Revision">The grain has received all of its changes up to and including this revision.</param>
/// <param name="Events">The changes, in revision order.</param>
/// <param name="MayHaveMissed">
/// Whether earlier changes were compacted before they could be delivered. The events are then the current key-values, presented as puts in
/// one or more calls. Deletions that were missed are not reported.
/// </param>
[GenerateSerializer, Immutable, Alias("Granary.Orleans.GranaryChanges")]
public sealed record GranaryChanges(
    [property: Id(0)] long Revision,
    [property: Id(1)] IReadOnlyList<WatchEvent> Events,
    [property: Id(2)] bool MayHaveMissed)
{
    /// <summary>
    /// Whether the changes were missed because the store was restored or replaced. A revision that the grain has stored is then invalid.
    /// </summary>
    [Id(3)]
    public bool IsAfterReset { get; init; }
}
