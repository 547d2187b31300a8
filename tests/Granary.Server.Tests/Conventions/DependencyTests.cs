using System.Reflection;
using System.Xml.Linq;
using Granary.TestSupport;

namespace Granary.Server.Tests.Conventions;

/// <summary>The direction of the dependencies between the product's projects, as src/README.md describes it.</summary>
public sealed class DependencyTests
{
    // Each project, with the projects that it may use. It may also use everything that those may use.
    private static readonly Dictionary<string, string[]> Allowed = new()
    {
        ["Protos"] = [],
        ["Platform"] = [],
        ["Files"] = ["Platform"],
        ["Mvcc"] = ["Protos"],
        ["Log"] = ["Files"],
        ["Storage"] = ["Mvcc", "Files"],
        ["Replication"] = ["Storage", "Log"],
        ["Replication.Postgres"] = ["Hosting"],
        ["Replication.Raft"] = ["Replication"],
        ["Snapshots"] = ["Storage"],
        ["Backup"] = ["Replication", "Snapshots"],
        ["Streams.Client"] = ["Grains.Abstractions", "Platform", "Client"],
        ["Streams"] = ["Streams.Client", "Replication"],
        ["Grains.Abstractions"] = ["Mvcc"],
        ["Grains"] = ["Grains.Abstractions", "Replication", "Streams"],
        ["Api"] = ["Grains", "Backup"],
        ["Gateway"] = ["Api"],
        ["Console"] = ["Gateway", "Client"],
        ["Settings"] = ["Backup"],
        ["Security"] = ["Settings"],
        ["Hosting"] = ["Console", "Orleans.Client", "Security", "Replication.Raft"],
        ["Server"] = ["Hosting", "Replication.Postgres"],
        ["Orleans.Server"] = ["Hosting", "Orleans"],
        ["Testing"] = ["Server"],
        ["Orleans.Client"] = ["Client"],
        ["Client"] = ["Protos"],
        ["Configuration"] = ["Client"],
        ["DataProtection"] = ["Client"],
        ["DistributedLock"] = ["Client"],
        ["Orleans"] = ["Client", "Streams.Client"],
        ["Orleans.Moving"] = ["Orleans"],
        ["Aspire"] = ["Client"],
        ["Aspire.Hosting"] = [],
    };

    [Fact]
    public void Every_project_references_only_projects_below_it()
    {
        var projects = ((string[])["src", "grains"]).SelectMany(static folder => Directory.GetDirectories(Path.Combine(Repository.Root, folder)))
            .Append(Path.Combine(Repository.Root, "protos"))
            .SelectMany(static folder => Directory.GetFiles(folder, "*.csproj"))
            .ToList();
        Assert.Equal(Allowed.Keys.Order(), projects.Select(NameOf).Order());
        Assert.Empty(
            from project in projects
            from reference in XDocument.Load(project).Descendants("ProjectReference")
            let target = NameOf(reference.Attribute("Include")!.Value)
            where !Below(NameOf(project)).Contains(target)
            select $"{NameOf(project)} references {target}");
    }

    // Packages flow through project references, so only the compiled assemblies show which of them a project uses.
    [Theory]
    [InlineData("Npgsql", "Granary.Replication.Postgres")]
    [InlineData("YamlDotNet", "Granary.Settings")]
    [InlineData("Microsoft.IdentityModel", "Granary.Security")]
    [InlineData("AWSSDK", "Granary.Backup")]
    [InlineData("DotNext", "Granary.Replication.Raft")]
    [InlineData("Microsoft.AspNetCore", "Granary.Console", "Granary.Gateway", "Granary.Hosting", "Granary.Settings", "granary")]
    [InlineData("Grpc.AspNetCore", "Granary.Hosting")]
    [InlineData("System.CommandLine", "granary")]
    [InlineData("Spectre.Console", "granary")]
    [InlineData(
        "Orleans", "Granary.Api", "Granary.Console", "Granary.Gateway", "Granary.Grains", "Granary.Grains.Abstractions", "Granary.Hosting", "Granary.Orleans.Client",
        "Granary.Replication.Postgres", "Granary.Replication.Raft", "Granary.Streams", "Granary.Streams.Client",
        "Granary.Testing", "granary")]
    public void A_library_is_used_only_by_its_layers(string library, params string[] layers)
    {
        var users = Directory.GetFiles(AppContext.BaseDirectory, "*.dll").Select(Path.GetFileNameWithoutExtension)
            .Where(static name => name == "granary" || Allowed.Keys.Any(project => name == $"Granary.{project}"))
            .Where(name => Assembly.Load(name!).GetReferencedAssemblies().Any(reference => reference.Name!.StartsWith(library, StringComparison.Ordinal)))
            .ToList();
        Assert.NotEmpty(users);
        Assert.Empty(users.Except(layers));
    }

    [Fact]
    public void Only_the_platform_layer_calls_the_system_or_asks_which_it_is()
    {
        string[] marks =
        [
            "OperatingSystem.Is", "IsOSPlatform", "OSVersion", "[DllImport", "[LibraryImport", "UnixFileMode", "UnixCreateMode",
            "SetSocketOption", "SetRawSocketOption", "new DriveInfo", "\"/proc/", "\"/sys/", "\"/dev/",
        ];
        var users = ((string[])["src", "grains"])
            .SelectMany(static folder => Directory.GetFiles(Path.Combine(Repository.Root, folder), "*.cs", SearchOption.AllDirectories))
            .Where(file => marks.Any(File.ReadAllText(file).Contains))
            .Select(static file => Path.GetRelativePath(Repository.Root, file).Replace('\\', '/'))
            .Where(static file => !file.StartsWith("src/Granary.Platform/", StringComparison.Ordinal));

        // RocksDB's C API is the same on every system.
        Assert.Equal(["src/Granary.Storage/Stores/Rocks/Native.cs"], users);
    }

    // A witness consists of the Raft engine alone.
    [Fact]
    public void The_host_names_an_engine_only_in_its_modules()
    {
        var hosting = Path.Combine(Repository.Root, "src", "Granary.Hosting");
        string[] names = ["RaftEngine", "PostgresEngine", "Engine.Raft", "Engine.Postgres", "Engine.Memory", "Engine.Embedded"];
        var folders = Directory.GetFiles(hosting, "*.cs", SearchOption.AllDirectories)
            .Where(file => names.Any(File.ReadAllText(file).Contains))
            .Select(file => Path.GetRelativePath(hosting, file).Split(Path.DirectorySeparatorChar)[0]);

        // Only Raft has named stores and witnesses.
        Assert.Equal(["Engines", "NamedStores", "Witnesses"], folders.Distinct().Order());
    }

    [Fact]
    public void No_engine_module_uses_another()
    {
        string[] modules = ["EmbeddedModule", "MemoryModule", "PostgresModule", "RaftModule"];
        Assert.Empty(
            from file in Directory.GetFiles(Path.Combine(Repository.Root, "src", "Granary.Hosting", "Engines"), "*Module.cs")
            from module in modules
            where module != Path.GetFileNameWithoutExtension(file) && File.ReadAllText(file).Contains(module, StringComparison.Ordinal)
            select $"{Path.GetFileName(file)} uses {module}");
    }

    private static string NameOf(string project) => Path.GetFileNameWithoutExtension(project)["Granary.".Length..];

    private static IEnumerable<string> Below(string project) => Allowed[project].SelectMany(static lower => Below(lower).Append(lower));
}
