namespace Granary.Api.Usage;

/// <summary>What one voter, or several together, say about the quota.</summary>
/// <param name="Bytes">The setting or its default; negative for no quota.</param>
/// <param name="DiskBytes">What the disk allows. An earlier release reports 0, and would reject its own writes above its setting.</param>
/// <param name="IsFromDisk">Whether the quota should be what the disk allows, if that is more.</param>
internal readonly record struct VoterQuota(long Bytes, long DiskBytes, bool IsFromDisk)
{
    public long EffectiveBytes => IsFromDisk ? Larger(Bytes, DiskBytes) : Bytes;

    public VoterQuota With(VoterQuota other) =>
        new(Larger(Bytes, other.Bytes), Math.Min(DiskBytes, other.DiskBytes), IsFromDisk || other.IsFromDisk);

    private static long Larger(long first, long second) => first < 0 || second < 0 ? -1 : Math.Max(first, second);
}
