namespace Granary.Mvcc.Auth;

/// <summary>A user's permissions: the union of the permissions of all their roles.</summary>
/// <param name="IsRoot">Whether the user has the root role, which allows everything.</param>
/// <param name="Reads">The keys that the user may read.</param>
/// <param name="Writes">The keys that the user may write.</param>
public sealed record UserAccess(bool IsRoot, KeyIntervals Reads, KeyIntervals Writes);
