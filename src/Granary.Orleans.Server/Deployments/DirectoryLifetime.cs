using System.Text.RegularExpressions;
using Granary.Platform;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Recognizes the data directories that a deployment replaces.</summary>
/// <param name="IsFromSource">Whether the program runs from its project, as with <c>dotnet run</c>.</param>
/// <param name="ProgramDirectory">The folder of the program's files.</param>
/// <param name="Mounts">The file systems of the process.</param>
internal sealed partial record DirectoryLifetime(bool IsFromSource, string ProgramDirectory, IReadOnlyList<SystemMount> Mounts)
{
    // Each is set by the runtime of a container, or by a platform that replaces an instance's files.
    private static readonly string[] ContainerVariables =
    [
        "DOTNET_RUNNING_IN_CONTAINER", "KUBERNETES_SERVICE_HOST", "ECS_CONTAINER_METADATA_URI_V4", "K_SERVICE", "CONTAINER_APP_NAME",
        "DYNO", "VCAP_APPLICATION",
    ];

    private static readonly string[] LayeredTypes = ["overlay", "fuse.fuse-overlayfs", "aufs"];
    private static readonly string[] MemoryTypes = ["tmpfs", "ramfs", "rootfs"];

    // Where the storage drivers without layers keep a container's root.
    private static readonly string[] DriverFolders = ["/btrfs/subvolumes/", "/vfs/dir/", "/io.containerd.", "/rootfs/"];

    /// <summary>Whether the environment shows a container. Its root then ends with it, whatever type of file system that is.</summary>
    public bool HasContainerVariable { get; init; }

    private bool IsInContainer => HasContainerVariable || (MountOf("/") is { } root && IsContainerRoot(root));

    public static DirectoryLifetime OfProcess(IHostEnvironment environment)
    {
        var program = RealPath(AppContext.BaseDirectory);

        // The SDK names the source file of a program without a project.
        var isFromSource = AppContext.GetData("EntryPointFilePath") is not null || IsBuildOutput(program, environment.ContentRootPath);
        return new DirectoryLifetime(isFromSource, program, SystemMount.OfProcess())
        {
            HasContainerVariable = ContainerVariables.Any(static name => Environment.GetEnvironmentVariable(name) is { Length: > 0 }),
        };
    }

    /// <summary>Whether a program is where a project's build puts it. A buildpack publishes it elsewhere, also below the project.</summary>
    public static bool IsBuildOutput(string program, string contentRoot) =>
        BuildFolder().IsMatch(Path.TrimEndingDirectorySeparator(program).Replace('\\', '/'))
        && Ancestors(program).Append(contentRoot).Any(HasProject);

    /// <summary>Returns why a directory will not outlast a deployment, or null if nothing shows that.</summary>
    /// <param name="directory">Its full path.</param>
    /// <param name="isDefault">Whether it is the one below the content root, which no setting has chosen.</param>
    public string? WhyShort(string directory, bool isDefault)
    {
        if (IsFromSource)
        {
            return null;
        }

        var path = RealPath(directory);
        var mount = MountOf(path);
        if (mount?.Root.Contains("/kubernetes.io~empty-dir/", StringComparison.Ordinal) is true)
        {
            return "it is in an emptyDir volume";
        }

        if (mount is not null && IsInContainer && (mount.Point == "/" || MemoryTypes.Contains(mount.Type)))
        {
            return "it is in the container's own file system";
        }

        // A volume or a link may lead out of the folder that has the default directory, which is the second above it.
        var folder = isDefault ? RealPath(Path.GetFullPath(Path.Combine(directory, "..", ".."))) : ProgramDirectory;
        var isOnOwnVolume = mount is not null && !IsWithin(folder, mount.Point);
        return IsWithin(path, folder) && !isOnOwnVolume ? $"it is in the application's folder {folder}, which a deployment replaces" : null;
    }

    // bin/[PLATFORM/]CONFIGURATION/FRAMEWORK[/RUNTIME], bin/Debug, or artifacts/bin/PROJECT/PIVOT.
    [GeneratedRegex(@"/(bin/([^/]+/){1,2}net\d[^/]*(/[^/]+-[^/]+)?|bin/(Debug|Release)|artifacts/bin/[^/]+/[^/]+)$")]
    private static partial Regex BuildFolder();

    private static bool IsContainerRoot(SystemMount root) =>
        LayeredTypes.Contains(root.Type) || DriverFolders.Any(folder => $"{root.Root}/".Contains(folder, StringComparison.Ordinal));

    private static bool HasProject(string folder) =>
        Directory.Exists(folder) && Directory.EnumerateFiles(folder, "*.??proj", new EnumerationOptions()).Any();

    private static bool IsWithin(string path, string folder) =>
        Ancestors(path).Contains(Path.TrimEndingDirectorySeparator(folder), StringComparer.Ordinal);

    private static IEnumerable<string> Ancestors(string path)
    {
        for (var folder = Path.TrimEndingDirectorySeparator(path); folder is not null; folder = Path.GetDirectoryName(folder))
        {
            yield return folder;
        }
    }

    private static string RealPath(string path)
    {
        var folder = new DirectoryInfo(Path.TrimEndingDirectorySeparator(path));
        if (folder.Parent is null)
        {
            return folder.FullName;
        }

        var inRealParent = new DirectoryInfo(Path.Combine(RealPath(folder.Parent.FullName), folder.Name));
        return inRealParent.LinkTarget is null ? inRealParent.FullName : RealPath(inRealParent.ResolveLinkTarget(true)!.FullName);
    }

    private SystemMount? MountOf(string path) =>
        Mounts.Where(one => IsWithin(path, one.Point)).OrderBy(static one => one.Point.Length).LastOrDefault();
}
