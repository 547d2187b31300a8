using Granary.Platform;

namespace Granary.Orleans.Server.Deployments;

/// <summary>Recognizes the data directories that a deployment replaces.</summary>
/// <param name="IsFromSource">Whether the program runs from its project, as with <c>dotnet run</c>.</param>
/// <param name="ProgramDirectory">The folder of the program's files.</param>
/// <param name="Mounts">The file systems of the process.</param>
internal sealed record DirectoryLifetime(bool IsFromSource, string ProgramDirectory, IReadOnlyList<SystemMount> Mounts)
{
    // A project's output is in bin/CONFIGURATION/FRAMEWORK, perhaps with a runtime below.
    private const int MaxOutputDepth = 4;

    public static DirectoryLifetime OfProcess(IHostEnvironment environment)
    {
        var program = RealPath(AppContext.BaseDirectory);
        var projectFolders = Ancestors(program).Take(MaxOutputDepth + 1).Append(environment.ContentRootPath);

        // The SDK names the source file of a program without a project.
        var isFromSource = AppContext.GetData("EntryPointFilePath") is not null || projectFolders.Any(HasProject);
        return new DirectoryLifetime(isFromSource, program, SystemMount.OfProcess());
    }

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
        var mount = Mounts.Where(one => IsWithin(path, one.Point)).OrderBy(static one => one.Point.Length).LastOrDefault();
        if (mount is { Point: "/", Type: "overlay" })
        {
            return "it is in the container's own file system";
        }

        if (mount?.Root.Contains("/kubernetes.io~empty-dir/", StringComparison.Ordinal) is true)
        {
            return "it is in an emptyDir volume";
        }

        // A volume or a link may lead out of the folder that has the default directory, which is the second above it.
        var folder = isDefault ? RealPath(Path.GetFullPath(Path.Combine(directory, "..", ".."))) : ProgramDirectory;
        var isOnOwnVolume = mount is not null && !IsWithin(folder, mount.Point);
        return IsWithin(path, folder) && !isOnOwnVolume ? $"it is in the application's folder {folder}, which a deployment replaces" : null;
    }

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
}
