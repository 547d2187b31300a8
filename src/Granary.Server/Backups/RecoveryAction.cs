namespace Granary.Server.Backups;

/// <summary>What a recovery does with one key.</summary>
internal enum RecoveryAction
{
    Create,
    Update,
    Delete,

    /// <summary>The key had a lease that no longer exists. Without the lease, a lock or a registration would never expire.</summary>
    Skip,

    /// <summary>A client has put the key since the recovery started.</summary>
    Keep,
}
