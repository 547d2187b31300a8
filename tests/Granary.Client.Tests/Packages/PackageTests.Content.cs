using System.IO.Compression;
using System.Xml.Linq;

namespace Granary.Client.Tests.Packages;

// What the packages contain and depend on.
public sealed partial class PackageTests
{
    private const string PartsPackage = "Granary.Hosting";

    private static List<string> Projects { get; } =
    [
        .. from top in (string[])["src", "grains"]
           from folder in Directory.GetDirectories(Path.Combine(Repository.Root, top))
           from project in Directory.GetFiles(folder, "*.csproj")
           select project,
        Path.Combine(Repository.Root, "protos", "Granary.Protos.csproj"),
    ];

    // The tool is a whole program.
    private IEnumerable<string> Libraries => Directory.GetFiles(feed.Folder, "*.nupkg")
        .Select(static file => Path.GetFileName(file).Replace($".{PackageFeed.Version}.nupkg", "", StringComparison.Ordinal))
        .Where(static id => id != "granary");

    [Fact]
    public void Every_package_has_a_README_and_XML_docs()
    {
        Assert.All(Libraries, id =>
        {
            var files = FilesOf(id);
            Assert.Contains(files, static file => file.EndsWith(".md", StringComparison.Ordinal));
            var assemblies = files.FindAll(static file => file.EndsWith(".dll", StringComparison.Ordinal));
            var frameworks = assemblies.Select(static file => file.Split('/')[1]).Distinct().Order();
            Assert.Equal(["net11.0"], frameworks);
            Assert.All(assemblies, assembly => Assert.Contains(Path.ChangeExtension(assembly, "xml"), files));
        });
    }

    [Fact]
    public void Each_project_is_in_one_package_and_the_parts_of_the_server_share_one()
    {
        Assert.Equal(Projects.Select(Path.GetFileNameWithoutExtension).Order(), Libraries.SelectMany(ProjectsIn).Order());

        var forUsers = File.ReadAllText(Path.Combine(Repository.Root, "src", "README.md")).Split("## Parts of the server")[0];
        var parts = Libraries.Where(id => !forUsers.Contains($"[`{id}`]", StringComparison.Ordinal));
        Assert.Equal(["Granary.Grains.Abstractions", PartsPackage, "Granary.Mvcc", "Granary.Platform"], parts.Order());
    }

    [Fact]
    public async Task A_mix_of_versions_fails_the_build_and_names_the_older_package()
    {
        using var older = new ExampleProject(feed, "Granary.Client");
        await PackageFeed.Run(older.Folder, "dotnet", "pack", "-o", "feed", "-p:PackageId=Granary.Orleans", "-p:Version=0.0.0-older");
        using var project = new ExampleProject(feed, "Granary.Client");
        project.Write("Directory.Build.props", $"""
            <Project>
              <PropertyGroup><RestoreAdditionalProjectSources>{older.Folder}/feed</RestoreAdditionalProjectSources></PropertyGroup>
              <ItemGroup><PackageReference Include="Granary.Orleans" Version="0.0.0-older" /></ItemGroup>
            </Project>
            """);

        using var build = Tool.Start("dotnet", ["build", project.Folder]);
        var run = await Tool.End(build, Cancellation);

        Assert.NotEqual(0, run.ExitCode);
        Assert.Contains($"gets Granary.Client {PackageFeed.Version}, Granary.Orleans 0.0.0-older.", run.All, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Granary.Server")]
    [InlineData("Granary.Orleans.Server")]
    public void A_server_package_brings_everything_that_the_parts_reference(string id)
    {
        var parts = ProjectsIn(PartsPackage).ToList();
        var referenced =
            from project in Projects
            where parts.Contains(Path.GetFileNameWithoutExtension(project))
            from reference in XDocument.Load(project).Descendants()
            where reference.Name.LocalName is "PackageReference" or "ProjectReference"
            where (string?)reference.Attribute("PrivateAssets") != "all"
            select Path.GetFileName(reference.Attribute("Include")!.Value).Replace(".csproj", "", StringComparison.Ordinal);

        // ASP.NET Core contains the rate limiters and the logging.
        string[] ofFramework = ["System.Threading.RateLimiting", "Microsoft.Extensions.Logging.Abstractions"];
        Assert.Empty(referenced.Except([.. parts, .. ofFramework, .. DependenciesOf(id)]));
    }

    [Theory]
    [InlineData("Granary.Orleans")]
    [InlineData("Granary.Streams.Client")]
    public void A_package_for_a_separate_store_does_not_bring_the_server(string id) =>
        Assert.Empty(DependenciesOf(id).Intersect([PartsPackage, "RocksDB"]));

    [Fact]
    public void Only_the_engine_and_the_program_bring_Npgsql()
    {
        Assert.Equal(["Granary.Postgres"], Libraries.Where(id => DependenciesOf(id).Contains("Npgsql")));
        Assert.Contains(FilesOf("granary"), static file => file.EndsWith("/Npgsql.dll", StringComparison.Ordinal));
        Assert.Contains(FilesOf("granary"), static file => file.EndsWith("/Granary.Replication.Postgres.dll", StringComparison.Ordinal));
    }

    private IEnumerable<string> ProjectsIn(string id) => FilesOf(id)
        .Where(static file => file.StartsWith("lib/net11.0/", StringComparison.Ordinal) && Path.GetExtension(file) == ".dll")
        .Select(static file => Path.GetFileNameWithoutExtension(file))
        .Select(static assembly => assembly == "granary" ? "Granary.Server" : assembly);

    // Includes the dependencies of Granary's other packages.
    private List<string> DependenciesOf(string id)
    {
        using var package = Open(id);
        using var manifest = package.GetEntry($"{id}.nuspec")!.Open();
        var direct = XDocument.Load(manifest).Descendants()
            .Where(static element => element.Name.LocalName == "dependency")
            .Select(static dependency => dependency.Attribute("id")!.Value)
            .ToHashSet();
        return [.. direct, .. direct.Where(static one => one.StartsWith("Granary.", StringComparison.Ordinal)).SelectMany(DependenciesOf)];
    }

    private List<string> FilesOf(string id)
    {
        using var package = Open(id);
        return [.. package.Entries.Select(static entry => entry.FullName)];
    }

    private ZipArchive Open(string id) => ZipFile.OpenRead(Path.Combine(feed.Folder, $"{id}.{PackageFeed.Version}.nupkg"));
}
