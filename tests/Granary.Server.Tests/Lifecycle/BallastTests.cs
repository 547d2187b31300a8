using Granary.Hosting.Data;
using Granary.TestSupport;
using Microsoft.Extensions.Logging.Abstractions;

namespace Granary.Server.Tests.Lifecycle;

[Trait(Tier.Name, Tier.Native)]
[Needs(Need.Mounts)]
public sealed class BallastTests : IDisposable
{
    private readonly DirectoryInfo _volume = Directory.CreateTempSubdirectory("granary-ballast-");

    public void Dispose() => _volume.Delete();

    [Fact]
    public void The_empty_ballast_of_a_copied_directory_is_allocated_again()
    {
        using var disk = SmallDisk.Over(_volume.FullName, mebibytes: 200);
        File.WriteAllBytes(Path.Combine(_volume.FullName, "ballast"), []);
        var freeBefore = disk.FreeBytes;

        new Ballast(_volume.FullName, new DiskSpace(_volume.FullName, TimeProvider.System, NullLogger.Instance)).Restore();

        Assert.Equal(16 << 20, freeBefore - disk.FreeBytes);
    }
}
