using Granary.Hosting.Data;
using Granary.Replication.Commits;
using Granary.Replication.Engines;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.Lifecycle;

/// <summary>The stores of a process share one reserve, and compact concurrently.</summary>
public sealed class DiskReserveTests
{
    [Theory]
    [InlineData(1, 4000, 1000, true)]
    [InlineData(7, 4000, 1000, false)]
    [InlineData(7, 4000, 3500, true)]
    [InlineData(7, 10, 500, true)]
    public void Writes_leave_space_for_all_concurrent_compactions(int stores, long storeMebibytes, long freeMebibytes, bool acceptsWrites)
    {
        var disk = new DiskSpace("data", TimeProvider.System, NullLogger.Instance) { FreeBytes = _ => freeMebibytes << 20 };
        for (var i = 0; i < stores; i++)
        {
            disk.Add(new SizedStore(storeMebibytes << 20), borrowedBytes: static () => 0);
        }

        Assert.Equal(acceptsWrites ? DiskCapacity.Writes : DiskCapacity.Deletions, disk.Capacity());
        Assert.Equal(acceptsWrites && stores > 1, disk.HasSpaceForAnotherStore());
    }

    [Theory]
    [InlineData(1504, 0, 0, 500)]
    [InlineData(1204, 300, 0, 500)]
    [InlineData(1204, 100, 200, 300)]
    [InlineData(400, 100, 0, 0)]
    public void The_retained_logs_share_half_of_what_the_reserve_leaves(long free, long own, long other, long expected)
    {
        var (disk, log) = WithRetainedLog(free, own);
        disk.Add(new RetainedLog(other << 20));

        Assert.Equal(expected << 20, disk.AllowanceOf(log));
    }

    [Theory]
    [InlineData(500, DiskCapacity.Writes, false)]
    [InlineData(400, DiskCapacity.Writes, true)]
    [InlineData(0, DiskCapacity.Deletions, true)]
    public void A_retained_log_is_released_before_a_write_is_rejected(long freeMebibytes, DiskCapacity expected, bool isReleased)
    {
        var (disk, log) = WithRetainedLog(freeMebibytes, logMebibytes: 200);

        Assert.Equal((expected, isReleased), (disk.Capacity(), log.SizeBytes == 0));
    }

    [Theory]
    [InlineData(400, true, false)]
    [InlineData(600, true, true)]
    [InlineData(900, false, false)]
    public void A_retained_log_is_released_for_a_rewrite_only_if_that_helps(long rewrittenMebibytes, bool fits, bool isReleased)
    {
        var (disk, log) = WithRetainedLog(freeMebibytes: 500, logMebibytes: 200);

        Assert.Equal((fits, isReleased), (disk.HasSpaceToRewrite(rewrittenMebibytes << 20), log.SizeBytes == 0));
    }

    [Fact]
    public void A_retained_log_is_released_for_a_temporary_file_and_for_a_snapshot()
    {
        Assert.True(WithRetainedLog(freeMebibytes: 480, logMebibytes: 200).Disk.HasSpaceForTemporary());
        Assert.Equal(0, WithRetainedLog(freeMebibytes: 0, logMebibytes: 200).Disk.ShortfallForSnapshot(100 << 20));
    }

    // With a store of 400 MiB, writes need 472 MiB of free space.
    private static (DiskSpace Disk, RetainedLog Log) WithRetainedLog(long freeMebibytes, long logMebibytes)
    {
        var log = new RetainedLog(logMebibytes << 20);
        var disk = new DiskSpace("data", TimeProvider.System, NullLogger.Instance)
        {
            FreeBytes = _ => ((freeMebibytes + logMebibytes) << 20) - log.SizeBytes,
        };
        disk.Add(new SizedStore(400 << 20), borrowedBytes: static () => 0);
        disk.Add(log);
        return (disk, log);
    }

    private sealed class RetainedLog(long bytes) : IRetainedLog
    {
        public long SizeBytes { get; private set; } = bytes;

        public void Release() => SizeBytes = 0;
    }

    private sealed class SizedStore(long bytes) : DelegatingStore
    {
        public override long SizeBytes => bytes;
    }
}
