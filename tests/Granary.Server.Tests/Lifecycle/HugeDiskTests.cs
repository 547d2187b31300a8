using Granary.Hosting.Data;
using Granary.Replication.Commits;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.Lifecycle;

[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Mounts)]
public sealed class HugeDiskTests : IDisposable
{
    private readonly DirectoryInfo _volume = Directory.CreateTempSubdirectory("granary-huge-");

    public void Dispose() => _volume.Delete();

    [Theory]
    [InlineData(0)]
    [InlineData((8L << 40) - 1)]
    [InlineData(8L << 40)]
    [InlineData(15L << 40)]
    public void A_file_system_of_exbibytes_or_without_a_size_takes_writes(long mebibytes)
    {
        using var disk = SmallDisk.Over(_volume.FullName, mebibytes);

        var space = new DiskSpace(_volume.FullName, TimeProvider.System, NullLogger.Instance);

        Assert.Equal(DiskCapacity.Writes, space.Capacity());
        Assert.InRange(space.TotalBytes, 0, 1L << 50);
    }
}
