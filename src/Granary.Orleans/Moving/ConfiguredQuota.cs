namespace Granary.Orleans.Moving;

/// <summary>The quota of a store in this process, which a dry run must not start.</summary>
/// <param name="Bytes">Negative for no quota.</param>
/// <param name="GrowsWithDisk">Whether the quota is a share of the disk if that is more.</param>
internal sealed record ConfiguredQuota(long Bytes, bool GrowsWithDisk)
{
    public static ConfiguredQuota OfRemoteStore { get; } = new(0, GrowsWithDisk: false);
}
