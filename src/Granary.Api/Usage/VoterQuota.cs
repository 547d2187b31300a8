namespace Granary.Api.Usage;

/// <summary>What one voter says about the quota.</summary>
/// <param name="Bytes">The setting or its default; negative for no quota.</param>
/// <param name="DiskBytes">What the disk allows. An earlier release reports 0, and would reject its own writes above its setting.</param>
/// <param name="IsFromDisk">Whether the quota should be what the disks allow, if that is more.</param>
internal readonly record struct VoterQuota(long Bytes, long DiskBytes, bool IsFromDisk)
{
    /// <summary>Returns the largest setting, or what the disks of a majority allow if a voter asks for that and it is more.</summary>
    /// <param name="known">The voters that have reported; at least one.</param>
    /// <param name="unknown">The number of other voters with a replica. Their disks count as the largest known.</param>
    public static long Combine(IReadOnlyList<VoterQuota> known, int unknown)
    {
        if (known.Any(static voter => voter.Bytes < 0))
        {
            return -1;
        }

        var setting = known.Max(static voter => voter.Bytes);
        if (!known.Any(static voter => voter.IsFromDisk) || known.Any(static voter => voter.DiskBytes == 0))
        {
            return setting;
        }

        // The cluster continues without the members of a minority, each of which has its disk reserve.
        var minority = (known.Count + unknown - 1) / 2;
        var ofMajority = known.Select(static voter => voter.DiskBytes).Order().ElementAt(Math.Min(minority, known.Count - 1));
        return Math.Max(setting, ofMajority);
    }
}
