namespace Granary.Replication.Roles;

/// <summary>A process that may become the leader.</summary>
/// <param name="MemberId">Its member ID.</param>
/// <param name="Silo">The address of its silo, in Orleans' notation.</param>
/// <param name="Holder">A human-readable description of the process.</param>
public sealed record Candidate(ulong MemberId, string Silo, string Holder);
