namespace Granary.Platform;

/// <summary>A mounted file system on Linux.</summary>
/// <param name="Root">The directory of the file system that is mounted.</param>
/// <param name="Point">Where this process sees that directory.</param>
/// <param name="Type">The type of the file system, such as <c>ext4</c>.</param>
public sealed record SystemMount(string Root, string Point, string Type)
{
    private const string MountInfoFile = "/proc/self/mountinfo";

    /// <summary>Lists the mounts of this process, in the order of mounting. The list is empty on other systems.</summary>
    public static IReadOnlyList<SystemMount> OfProcess() =>
        File.Exists(MountInfoFile) ? [.. File.ReadLines(MountInfoFile).Select(Parse)] : [];

    /// <summary>Reads a line of proc_pid_mountinfo(5), in which a variable number of optional fields ends with a hyphen.</summary>
    public static SystemMount Parse(string line)
    {
        var fields = line.Split(' ');
        var point = fields[4].Replace(@"\040", " ", StringComparison.Ordinal);
        return new SystemMount(fields[3], point, fields[Array.IndexOf(fields, "-") + 1]);
    }
}
