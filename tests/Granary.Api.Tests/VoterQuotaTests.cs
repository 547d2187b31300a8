using Granary.Api.Usage;

namespace Granary.Api.Tests;

public sealed class VoterQuotaTests
{
    private static readonly VoterQuota FromDisk = new(Bytes: 2, DiskBytes: 50, IsFromDisk: true);

    [Theory]
    [InlineData(2, 20, true, 20)]
    [InlineData(2, 1, true, 2)]
    [InlineData(2, 80, false, 50)]
    [InlineData(2, 0, false, 2)]
    [InlineData(90, 20, false, 90)]
    [InlineData(-1, 20, false, -1)]
    public void The_smallest_disk_sets_the_quota_unless_a_setting_is_larger(long bytes, long diskBytes, bool isFromDisk, long expected)
    {
        var other = new VoterQuota(bytes, diskBytes, isFromDisk);

        Assert.Equal(expected, FromDisk.With(other).EffectiveBytes);
        Assert.Equal(expected, other.With(FromDisk).EffectiveBytes);
    }

    [Fact]
    public void The_disk_does_not_count_if_all_voters_have_a_setting() =>
        Assert.Equal(2, (FromDisk with { IsFromDisk = false }).EffectiveBytes);
}
