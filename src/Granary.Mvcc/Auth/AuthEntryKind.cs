namespace Granary.Mvcc.Auth;

/// <summary>The kind of an <see cref="AuthEntry"/>. The values are persisted.</summary>
public enum AuthEntryKind
{
    User = 'u',
    Role = 'r',
}
