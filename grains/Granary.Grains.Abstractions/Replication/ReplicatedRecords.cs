namespace Granary.Grains.Replication;

/// <summary>Consecutive log records that are sent to a follower.</summary>
/// <param name="Records">The encoded records; empty if there are no new ones, and null if they must be read from the database.</param>
[GenerateSerializer, Immutable, Alias("Granary.ReplicatedRecords")]
public readonly record struct ReplicatedRecords([property: Id(0)] byte[][]? Records);
