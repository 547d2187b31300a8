using Granary.Storage.Replicas.Records;

namespace Granary.Backup.Restoring;

/// <summary>A log record from a change file.</summary>
/// <param name="Index">Its log index.</param>
/// <param name="Revision">The revision after it.</param>
/// <param name="Time">When the uploading member applied it.</param>
/// <param name="Record">The record.</param>
/// <param name="Bytes">Its encoded size.</param>
public readonly record struct BackupRecord(long Index, long Revision, DateTimeOffset Time, LogRecord Record, int Bytes);
