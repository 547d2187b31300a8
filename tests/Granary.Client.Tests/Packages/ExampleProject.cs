using System.Xml.Linq;

namespace Granary.Client.Tests.Packages;

/// <summary>A project outside the repository, whose program is the first example in a package's README.</summary>
internal sealed class ExampleProject : IDisposable
{
    private static readonly string SharedPackages = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");

    /// <param name="feed">The source of Granary's packages.</param>
    /// <param name="packages">The packages to reference. The example is that of the first.</param>
    public ExampleProject(PackageFeed feed, params string[] packages)
    {
        Write("nuget.config", NuGetConfig(feed.Folder));
        Write("example.csproj", $"""
            <Project Sdk="{SdkFor(packages[0])}">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net11.0</TargetFramework>
                <Nullable>enable</Nullable>
                <ImplicitUsings>enable</ImplicitUsings>
                <TreatWarningsAsErrors>true</TreatWarningsAsErrors>
                <NuGetAudit>false</NuGetAudit>
                <!-- Aspire fetches its CLI with the SDK's dnx. -->
                <Path>$(Path){Path.PathSeparator}$(NetCoreRoot)</Path>
              </PropertyGroup>
              <ItemGroup>{string.Concat(packages.Select(static package => $"""<PackageReference Include="{package}" Version="{VersionOf(package)}" />"""))}</ItemGroup>
            </Project>
            """);
        var readme = File.ReadAllText(Path.Combine(Repository.Root, "src", packages[0], "README.md"));
        Write("example.cs", CodeBlocks(readme, "csharp").First()
            .Replace("\"http://localhost:2379\"", "args[0]", StringComparison.Ordinal)
            .Replace("\"127.0.0.1:30000\"", "args[0]", StringComparison.Ordinal));
    }

    public string Folder { get; } = Directory.CreateTempSubdirectory("granary-package-").FullName;

    public static IEnumerable<string> CodeBlocks(string page, string language) =>
        page.Split($"```{language}").Skip(1).Select(static rest => rest.Split("```")[0]);

    /// <summary>Restores Granary's packages to a private folder, because the shared one would keep a stale version of them.</summary>
    /// <param name="source">A folder to add to the user's package sources.</param>
    public static string NuGetConfig(string? source) => $"""
        <configuration>
          <config><add key="globalPackagesFolder" value="packages" /></config>
          <packageSources>{(source is null ? "" : $"<add key='here' value='{source}' />")}</packageSources>
          <fallbackPackageFolders><add key="others" value="{SharedPackages}" /></fallbackPackageFolders>
        </configuration>
        """;

    public void Write(string file, string text) => File.WriteAllText(Path.Combine(Folder, file), text);

    /// <summary>Replaces a part of the program, which must contain it.</summary>
    public void Edit(string part, string replacement)
    {
        var program = File.ReadAllText(Path.Combine(Folder, "example.cs"));
        Assert.Contains(part, program, StringComparison.Ordinal);
        Write("example.cs", program.Replace(part, replacement, StringComparison.Ordinal));
    }

    /// <summary>Builds the program for the installed runtime, and returns its path.</summary>
    public async Task<string> Build()
    {
        // In any other folder, an application counts as published, and refuses its default data directory.
        await PackageFeed.Run(Folder, "dotnet", "build", "-o", "bin/Debug");
        return Path.Combine(Folder, "bin", "Debug", "example");
    }

    /// <summary>Publishes the program with its own runtime, and returns its path. Any incompatibility is a warning, and therefore an error.</summary>
    /// <param name="property">The kind of program: <c>PublishAot</c> or <c>SelfContained</c>.</param>
    public async Task<string> Publish(string property)
    {
        // The compiler and the runtime are restored to the shared package folder, where the next run finds them.
        var tools = Directory.CreateDirectory(Path.Combine(Folder, "tools")).FullName;
        Write("tools/tools.csproj", $"""<Project Sdk="Microsoft.NET.Sdk"><PropertyGroup><TargetFramework>net11.0</TargetFramework><{property}>true</{property}></PropertyGroup></Project>""");
        await PackageFeed.Run(Folder, "dotnet", "restore", tools, "--use-current-runtime", "--packages", SharedPackages);
        await PackageFeed.Run(Folder, "dotnet", "publish", "example.csproj", "--use-current-runtime", $"-p:{property}=true", "-p:TrimmerSingleWarn=false", "-o", "published");
        return Path.Combine(Folder, "published", "example");
    }

    public void Dispose() => Directory.Delete(Folder, recursive: true);

    private static string SdkFor(string package) =>
        package is "Granary.Aspire" or "Granary.Orleans.Server" ? "Microsoft.NET.Sdk.Web" : "Microsoft.NET.Sdk";

    private static string VersionOf(string package)
    {
        if (package.StartsWith("Granary.", StringComparison.Ordinal))
        {
            return PackageFeed.Version;
        }

        var pins = XDocument.Load(Path.Combine(Repository.Root, "Directory.Packages.props"));
        if (package.StartsWith("Microsoft.Orleans.", StringComparison.Ordinal))
        {
            return Environment.GetEnvironmentVariable("GRANARY_ORLEANS_VERSION") ?? pins.Descendants("OrleansVersion").First().Value;
        }

        var pin = pins.Descendants("PackageVersion").Single(one => one.Attribute("Include")?.Value == package);
        return pin.Attribute("Version")!.Value;
    }
}
