namespace Granary.TestSupport;

/// <summary>Finds and creates Linux control groups of version 1 or 2.</summary>
internal static class ControlGroups
{
    /// <summary>The file that lists a group's processes.</summary>
    public const string Processes = "cgroup.procs";

    public static (string Directory, bool IsVersion1) OfThisProcess(string controller)
    {
        var own = File.ReadLines("/proc/self/cgroup").Select(static line => line.Split(':', 3)).ToList();
        return own.Find(fields => fields[1].Split(',').Contains(controller)) is { } version1
            ? ($"/sys/fs/cgroup/{controller}{version1[2]}", true)
            : ($"/sys/fs/cgroup{own[^1][2]}", false);
    }

    /// <summary>Returns the directory of a new group that has a setting, such as <c>cpu.max</c>.</summary>
    /// <exception cref="IOException">The setting's controller is not available below the parent.</exception>
    public static string Create(string parent, string setting)
    {
        var directory = Directory.CreateDirectory(Path.Combine(parent, $"granary-{Guid.NewGuid():N}")).FullName;
        if (!File.Exists(Path.Combine(directory, setting)))
        {
            Directory.Delete(directory);
            throw new IOException($"The control group {parent} does not delegate the {setting.Split('.')[0]} controller.");
        }

        return directory;
    }
}
