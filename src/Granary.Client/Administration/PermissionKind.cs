namespace Granary.Client;

/// <summary>The type of access that a permission grants.</summary>
public enum PermissionKind
{
    /// <summary>Read and watch keys.</summary>
    Read = 0,

    /// <summary>Put and delete keys.</summary>
    Write = 1,

    /// <summary>Read, watch, put and delete keys.</summary>
    ReadWrite = 2,
}
