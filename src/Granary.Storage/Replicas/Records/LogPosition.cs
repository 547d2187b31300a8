namespace Granary.Storage.Replicas.Records;

/// <summary>Identifies a log record together with all records before it. Leader IDs are random, so two logs that have diverged share no later position.</summary>
/// <param name="LeaderId">The leader that wrote the record; 0 for no record.</param>
/// <param name="Index">The record's log index.</param>
public readonly record struct LogPosition(ulong LeaderId, long Index);
