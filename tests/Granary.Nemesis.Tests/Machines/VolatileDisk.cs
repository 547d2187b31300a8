namespace Granary.Nemesis.Tests.Machines;

/// <summary>An ext4 file system on a loop device, which loses its page cache in a power cut. Requires root.</summary>
/// <remarks>The image has only what the file system has written to its device, so a copy of it is the disk after a power cut.</remarks>
internal sealed class VolatileDisk : IAsyncDisposable
{
    private const int Mebibytes = 1024;

    private readonly string _images = Directory.CreateTempSubdirectory("granary-disk-").FullName;
    private readonly string _directory;
    private readonly SmallDisk _memory;
    private bool _isMounted;

    public VolatileDisk(string directory) => (_directory, _memory) = (directory, SmallDisk.Over(_images, 3 * Mebibytes));

    private string Image => Path.Combine(_images, "image");

    /// <summary>Mounts an empty file system on the directory.</summary>
    public async Task Format()
    {
        Needs.Use(Need.LoopDevices);
        await Command.Run("mkfs.ext4", "-q", Image, $"{Mebibytes}M");
        await Mount();
    }

    /// <summary>Loses everything that was not flushed. No process may be using the disk.</summary>
    public async Task CutPower()
    {
        // The copy is repeated if the kernel wrote pages back meanwhile, because it could have a later write without an earlier one.
        var copy = Image + ".copy";
        var statistics = $"/sys/dev/block/{await Command.Run("mountpoint", "--fs-devno", _directory)}/stat";
        await Eventually.Holds("the device is idle during a copy", TryCopy, Generous, CancellationToken.None);
        await Unmount();
        File.Move(copy, Image, overwrite: true);
        await Mount();

        async Task<bool> TryCopy()
        {
            var before = await File.ReadAllTextAsync(statistics);
            await Command.Run("cp", "--sparse=always", Image, copy);
            return before == await File.ReadAllTextAsync(statistics);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_isMounted ? Unmount() : Task.CompletedTask);
        _memory.Dispose();
        Directory.Delete(_images);
    }

    // Without these options, ext4 commits every five seconds, and flushes a renamed file for a program that did not.
    private async Task Mount()
    {
        await Command.Run("mount", "-o", "loop,commit=600,noauto_da_alloc,noinit_itable", Image, _directory);
        _isMounted = true;
    }

    private async Task Unmount()
    {
        await Command.Run("umount", "--lazy", _directory);
        _isMounted = false;
    }
}
