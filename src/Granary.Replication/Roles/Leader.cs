namespace Granary.Replication.Roles;

/// <summary>The leader of one term, as known to this process.</summary>
/// <param name="Term">The term; 0 if there has been no leader yet.</param>
/// <param name="Id">An ID unique to this leader. Term numbers can repeat after the database loses data.</param>
/// <param name="MemberId">The leader's member ID.</param>
/// <param name="Silo">The address of the leader's silo, in Orleans' notation; empty for the local silo.</param>
/// <param name="IsLocal">Whether this process is the leader.</param>
/// <param name="TermEnded">Canceled when this process learns that the term is over.</param>
public sealed record Leader(long Term, ulong Id, ulong MemberId, string Silo, bool IsLocal, CancellationToken TermEnded);
