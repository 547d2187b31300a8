namespace Granary.Mvcc.Auth;

/// <summary>The effect of a change to users, roles or whether authentication is enabled.</summary>
/// <param name="IsEnabled">Whether authentication is enabled after the change.</param>
/// <param name="Revision">The auth revision after the change.</param>
/// <param name="Entries">The users and roles that changed.</param>
public sealed record AuthChange(bool IsEnabled, ulong Revision, IReadOnlyList<AuthEntry> Entries);
