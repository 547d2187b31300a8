using Granary.Backup.Format;
using Granary.Backup.Targets;

namespace Granary.Backup.Tests;

/// <summary>Nothing is written below the mount point of a backup's file system while that is unmounted.</summary>
public sealed class MountTests : IDisposable
{
    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory("granary-mount-");

    public void Dispose() => _home.Delete(recursive: true);

    [Fact]
    public void New_settings_a_new_store_and_a_new_leader_wait_for_the_mount()
    {
        var mountPoint = _home.CreateSubdirectory("backup").FullName;
        var leader = BackupUrl.Parse(mountPoint);
        var follower = BackupUrl.Parse(mountPoint);
        var named = leader.OfStore("a");
        Write(leader);
        Write(named);
        using (var target = follower.Open())
        {
            Assert.NotNull(StoreSettingsObject.Read(target, storeId: 1, TestContext.Current.CancellationToken));
        }

        Directory.Move(mountPoint, mountPoint + "-away");
        Directory.CreateDirectory(mountPoint);
        BackupUrl[] writers = [named, leader.OfStore("new"), follower];
        Assert.All(writers, static url => Assert.Throws<IOException>(() => Write(url)));

        Directory.Delete(mountPoint, recursive: false);
        Directory.Move(mountPoint + "-away", mountPoint);
        Assert.All(writers, Write);
    }

    private static void Write(BackupUrl url)
    {
        using var target = url.Open();
        StoreSettingsObject.Write(target, storeId: 1, new(), TestContext.Current.CancellationToken);
    }
}
