namespace Granary.Client;

/// <summary>A permission to access a key range.</summary>
/// <param name="Keys">The key range.</param>
/// <param name="Kind">The type of access.</param>
public sealed record Permission(KeyRange Keys, PermissionKind Kind);
