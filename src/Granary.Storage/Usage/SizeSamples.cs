namespace Granary.Storage.Usage;

/// <summary>The sampled versions of a prefix.</summary>
/// <param name="Versions">The versions, in no order.</param>
/// <param name="IsExact">Whether they are all that exist.</param>
public sealed record SizeSamples(IReadOnlyList<SampledVersion> Versions, bool IsExact);
