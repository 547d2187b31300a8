using Microsoft.VisualBasic.FileIO;
using Member = Granary.TestSupport.Server;

namespace Granary.Application.Tests.Support;

/// <summary>What an operator does wrong to a stopped replica. A mistake that is refused is undone, so that the replica can start.</summary>
internal static class StartMistakes
{
    public static async Task EmptyDisk(Member member)
    {
        await SaveDisk(member);
        Clear(member);
        await AssertRefused(member, "has already been bootstrapped with another data directory");
        await PutSavedDiskBack(member);
    }

    public static async Task LeftoverForce(Member member)
    {
        const string Force = "--force-new-cluster=true";
        member.Flags.Add(Force);
        await AssertRefused(member, "is running and may have later writes");
        member.Flags.Remove(Force);
    }

    public static Task SaveDisk(Member member) => Task.Run(() => FileSystem.CopyDirectory(member.DataDirectory, SavedDiskOf(member)));

    public static Task PutSavedDiskBack(Member member) => Task.Run(() =>
    {
        Clear(member);
        FileSystem.CopyDirectory(SavedDiskOf(member), member.DataDirectory);
        Directory.Delete(SavedDiskOf(member), recursive: true);
    });

    private static string SavedDiskOf(Member member) => Path.Combine(member.Home, "saved-disk");

    // The directory may be a mount point.
    private static void Clear(Member member)
    {
        Array.ForEach(Directory.GetDirectories(member.DataDirectory), static folder => Directory.Delete(folder, recursive: true));
        Array.ForEach(Directory.GetFiles(member.DataDirectory), File.Delete);
    }

    private static async Task AssertRefused(Member member, string reason)
    {
        var (exitCode, log) = await member.StartExpectingRefusal(TestContext.Current.CancellationToken);
        Assert.NotEqual(0, exitCode);
        Assert.Contains(reason, log, StringComparison.Ordinal);
    }
}
