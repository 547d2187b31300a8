namespace Granary.Grains.Leases;

/// <summary>The timer of one lease.</summary>
internal sealed class Lease(long id, long ttlSeconds)
{
    public long Id => id;

    public long TtlSeconds => ttlSeconds;

    /// <summary>The timestamp at which the lease expires.</summary>
    public long Deadline { get; set; }

    /// <summary>Whether the lease has expired. It is then never renewed, only revoked.</summary>
    public bool HasExpired { get; set; }

    /// <summary>Whether a failure to revoke the lease has been logged.</summary>
    public bool IsFailureLogged { get; set; }

    public bool IsGone { get; set; }
}
