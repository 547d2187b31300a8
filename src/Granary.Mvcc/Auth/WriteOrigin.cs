namespace Granary.Mvcc.Auth;

/// <summary>Identifies one attempt of a write in the log, so that the member that sent it can learn its outcome from there.</summary>
/// <param name="Process">A random ID of that member's process; never 0.</param>
/// <param name="Sequence">The number of the attempt in that process.</param>
/// <param name="Term">The only term in which the attempt may be appended.</param>
public sealed record WriteOrigin(ulong Process, long Sequence, long Term);
