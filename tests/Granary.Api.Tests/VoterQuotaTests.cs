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
    public void The_smaller_of_two_disks_sets_the_quota_unless_a_setting_is_larger(long bytes, long disk, bool isFromDisk, long expected)
    {
        var other = new VoterQuota(bytes, disk, isFromDisk);

        Assert.Equal(expected, VoterQuota.Combine([FromDisk, other], unknown: 0));
        Assert.Equal(expected, VoterQuota.Combine([other, FromDisk], unknown: 0));
    }

    [Theory]
    [InlineData(new long[] { 50, 3, 60 }, 0, 50)]
    [InlineData(new long[] { 50, 3, 4 }, 0, 4)]
    [InlineData(new long[] { 50, 3, 4, 60 }, 0, 4)]
    [InlineData(new long[] { 50, 3, 4, 60, 70 }, 0, 50)]
    [InlineData(new long[] { 3, 50 }, 1, 50)]
    [InlineData(new long[] { 3 }, 2, 3)]
    public void The_disks_of_a_minority_do_not_lower_the_quota(long[] disks, int unknown, long expected) =>
        Assert.Equal(expected, VoterQuota.Combine([.. disks.Select(static disk => FromDisk with { DiskBytes = disk })], unknown));

    [Fact]
    public void One_voter_of_a_release_that_ignores_the_disks_keeps_the_setting() =>
        Assert.Equal(2, VoterQuota.Combine([FromDisk, FromDisk, new VoterQuota(Bytes: 2, DiskBytes: 0, IsFromDisk: false)], unknown: 0));

    [Fact]
    public void The_disk_does_not_count_if_all_voters_have_a_setting() =>
        Assert.Equal(2, VoterQuota.Combine([FromDisk with { IsFromDisk = false }], unknown: 0));
}
