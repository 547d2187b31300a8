namespace Granary.Mvcc.Limits;

/// <summary>What the keys of a prefix with a quota use.</summary>
/// <param name="Size">The stored keys and their bytes.</param>
/// <param name="IsShrinking">Whether the size may include keys of a bulk deletion whose cleanup is not finished.</param>
public readonly record struct QuotaUsage(DataSize Size, bool IsShrinking);
