namespace Granary.Storage.Replicas.Records;

/// <summary>Describes consecutive log records of one term.</summary>
/// <param name="LeaderId">The leader that wrote them.</param>
/// <param name="FirstIndex">The index of the first record.</param>
/// <param name="LastIndex">The index of the last record.</param>
/// <param name="RevisionBefore">The revision before the first record.</param>
/// <param name="Revision">The revision after the last record.</param>
/// <param name="Time">When the last record was applied.</param>
public sealed record RecordRun(ulong LeaderId, long FirstIndex, long LastIndex, long RevisionBefore, long Revision, DateTimeOffset Time);
