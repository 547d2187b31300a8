namespace Granary.Orleans;

/// <summary>Whether an index responds to queries at this silo.</summary>
/// <param name="IsComplete">Whether it has all states.</param>
/// <param name="Description">A sentence with the build's progress, or with what keeps the index from being complete.</param>
/// <param name="Duplicates">Up to 100 values of a unique index that several states have. Only another writer can store one twice.</param>
public sealed record IndexStatus(bool IsComplete, string Description, IReadOnlyList<string> Duplicates);
