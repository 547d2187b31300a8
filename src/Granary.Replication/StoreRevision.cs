namespace Granary.Replication;

/// <summary>A revision of the store, where it could be mistaken for a <see cref="RecordIndex"/>.</summary>
public readonly record struct StoreRevision(long Value);
