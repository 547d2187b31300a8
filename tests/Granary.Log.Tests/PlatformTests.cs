using System.Net.Sockets;
using System.Runtime.InteropServices;
using System.Security.AccessControl;
using System.Security.Principal;
using Granary.Files;
using Granary.Platform;
using Microsoft.Win32.SafeHandles;

namespace Granary.Log.Tests;

/// <summary>The platform layer, on the system that runs the tests.</summary>
public sealed class PlatformTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("granary-platform-").FullName;

    public void Dispose() => Directory.Delete(_root, recursive: true);

    // EINTR, EIO and ENOSPC
    [Theory]
    [InlineData(4)]
    [InlineData(5)]
    [InlineData(28)]
    public void A_failed_flush_on_macOS_is_not_hidden_by_a_weaker_one(int error)
    {
        var failure = Assert.Throws<IOException>(() => FlushAsOnMac(error, syncError: 0));
        Assert.StartsWith("F_FULLFSYNC of the file failed", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Only_a_file_system_of_macOS_without_a_full_flush_gets_an_fsync()
    {
        const int NotSupported = 45;
        FlushAsOnMac(fullSyncError: 0, syncError: 5);
        FlushAsOnMac(NotSupported, syncError: 0);
        var failure = Assert.Throws<IOException>(() => FlushAsOnMac(NotSupported, syncError: 5));
        Assert.StartsWith("fsync of the file failed", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_flush_of_a_missing_directory_fails() =>
        Assert.Throws<IOException>(() => DurableFiles.FlushDirectory(Path.Combine(_root, "missing")));

    [Fact]
    public void A_file_is_replaced_at_a_long_path_with_any_characters()
    {
        var directory = Path.Combine(_root, new string('a', 150), new string('b', 150), "穀倉");
        var path = Path.Combine(directory, "file");
        DurableFiles.CreateDirectory(directory);
        DurableFiles.Replace(path, "old"u8);
        DurableFiles.Replace(path, "new"u8);
        Assert.Equal("new", File.ReadAllText(Assert.Single(Directory.GetFiles(directory))));
        var (free, total) = SystemFiles.Space(directory);
        Assert.InRange(free, 1, total);
    }

    [Theory]
    [InlineData(30, 100, 30, 100)]
    [InlineData(0, 100, 0, 100)]
    [InlineData(long.MaxValue - 4095, long.MaxValue - 4095, 1L << 50, 1L << 50)]
    [InlineData(long.MaxValue - 4095, long.MinValue, 1L << 50, 1L << 50)]
    [InlineData(-4096, -4096, 1L << 50, 1L << 50)]
    [InlineData(0, 0, 1L << 50, 0)]
    public void A_file_system_of_exbibytes_or_without_a_size_has_free_space(long free, long total, long expectedFree, long expectedTotal) =>
        Assert.Equal((expectedFree, expectedTotal), SystemFiles.Bounded((free, total)));

    [Fact]
    public void Other_users_have_no_access_to_private_files_and_directories()
    {
        var directory = new DirectoryInfo(Path.Combine(_root, "directory"));
        var file = new FileInfo(Path.Combine(_root, "file"));
        PrivateFiles.CreateDirectory(directory.FullName);
        PrivateFiles.WriteAllText(file.FullName, "secret");
        if (!OperatingSystem.IsWindows())
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, file.UnixFileMode);
            Assert.Equal(file.UnixFileMode | UnixFileMode.UserExecute, directory.UnixFileMode);
            return;
        }

        // This user, SYSTEM and the administrators.
        string[] allowed = [WindowsIdentity.GetCurrent().User!.Value, "S-1-5-18", "S-1-5-32-544"];
        foreach (var security in (FileSystemSecurity[])[directory.GetAccessControl(), file.GetAccessControl()])
        {
            var rules = security.GetAccessRules(includeExplicit: true, includeInherited: true, typeof(SecurityIdentifier));
            Assert.NotEmpty(rules);
            foreach (AuthorizationRule rule in rules)
            {
                Assert.Contains(rule.IdentityReference.Value, allowed);
            }
        }
    }

    [Fact]
    public void A_keep_alive_option_that_the_system_rejects_leaves_keep_alives_on()
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        TcpKeepAlive.Enable(socket, intervalSeconds: 15, probes: -1);
        Assert.NotEqual(0, socket.GetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive));
    }

    private static void FlushAsOnMac(int fullSyncError, int syncError)
    {
        using var file = new SafeFileHandle();
        UnixFiles.FlushDrive(file, "the file", (_, _) => Result(fullSyncError), _ => Result(syncError));

        static int Result(int error)
        {
            Marshal.SetLastPInvokeError(error);
            return error == 0 ? 0 : -1;
        }
    }
}
