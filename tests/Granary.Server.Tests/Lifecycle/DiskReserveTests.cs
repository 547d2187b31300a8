using Granary.Hosting.Data;
using Granary.Replication.Commits;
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

    private sealed class SizedStore(long bytes) : DelegatingStore
    {
        public override long SizeBytes => bytes;
    }
}
