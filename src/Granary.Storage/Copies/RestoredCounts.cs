namespace Granary.Storage.Copies;

/// <summary>The totals of a restored state.</summary>
/// <param name="Revision">Its revision.</param>
/// <param name="CompactedRevision">The oldest readable revision; -1 if the state was never compacted.</param>
/// <param name="Records">Puts and deletes in the file.</param>
/// <param name="Leases">Leases.</param>
/// <param name="Users">Users.</param>
/// <param name="Roles">Roles.</param>
/// <param name="IsAuthEnabled">Whether authentication is on.</param>
/// <param name="Alarms">Active alarms, which are restored unchanged.</param>
/// <param name="Gaps">Changes whose previous version is missing from the file. Before such a change, the key reads as absent.</param>
public sealed record RestoredCounts(
    long Revision, long CompactedRevision, long Records, long Leases, long Users, long Roles, bool IsAuthEnabled, long Alarms, long Gaps);
