using System.Diagnostics;

namespace Granary.Client.Tests;

/// <summary>Uses the package as a new user would, by running the first example of its README as a program.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class PackageTests : IDisposable
{
    private const string Version = "0.0.0-test";

    private static readonly string Packages = Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".nuget", "packages");

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-package-").FullName;

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task The_example_of_the_client_runs_and_says_what_it_is_to_say(bool isNative)
    {
        await Pack("protos");
        await Pack("src/Granary.Client");
        await WriteExample("src/Granary.Client", "Granary.Client");
        if (isNative)
        {
            await Publish();
        }
        else
        {
            await Dotnet("build", "-o", "built");
        }

        foreach (var product in Enum.GetValues<Product>())
        {
            await using var server = await Server.Start(product, Stop);
            var said = (isNative
                ? await Run(Path.Combine(_directory, "native", "example"), server.Address)
                : await Dotnet(Path.Combine("built", "example.dll"), server.Address)).Split('\n');
            Assert.Equal(["blue since revision 2", "True", "config/color = green", "config/color = blue", "config/color = green"], said[..5]);
            Assert.StartsWith("deploying, fenced by ", said[5], StringComparison.Ordinal);
            Assert.Equal("worker 1", said[6]);
        }
    }

    [Fact]
    public async Task The_example_of_the_server_is_one_with_a_grain_of_its_own()
    {
        string[] parts = ["Files", "Mvcc", "Storage", "Log", "Replication", "Replication.Postgres", "Replication.Raft", "Backup", "Streams", "Api", "Gateway", "Console", "Hosting", "Server", "Client", "Orleans"];
        foreach (var project in (string[])["protos", "grains/Granary.Grains.Abstractions", "grains/Granary.Grains", .. parts.Select(static part => $"src/Granary.{part}")])
        {
            await Pack(project);
        }

        await WriteExample("src/Granary.Server", "Granary.Server", "Granary.Orleans");
        await Dotnet("build", "-o", "built");
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        using var example = Tool.Start(
            "dotnet",
            [Path.Combine(_directory, "built", "example.dll"), $"--data-dir={_directory}/data", $"--listen-client-urls={address}", $"--advertise-client-urls={address}"]);
        try
        {
            // The first call waits for the program to start. It is not precompiled, and other suites run concurrently.
            await using var client = new GranaryClient(new GranaryClientOptions { Endpoints = { address }, CallTimeout = TimeSpan.FromMinutes(2) });
            var put = client.PutAsync("names/ann", "", cancellationToken: Stop);
            if (await Task.WhenAny(put, example.WaitForExitAsync(Stop)) != put)
            {
                Assert.Fail($"The example has ended: {await example.StandardError.ReadToEndAsync(Stop)}");
            }

            await put;
            await Eventually.Holds(
                "she is greeted",
                async () => (await client.GetAsync("greetings/ann", Stop))?.Value.ToString() == "Hello ann!",
                TimeSpan.FromSeconds(60),
                Stop);
            Signals.Send(example, Signals.Terminate);
            await example.WaitForExitAsync(Stop);
            Assert.Equal(0, example.ExitCode);
        }
        finally
        {
            if (!example.HasExited)
            {
                example.Kill();
            }
        }
    }

    // Packs the server as a library, not as a tool.
    private Task<string> Pack(string project) => Dotnet(
        "pack", Path.Combine(Repository.Root, project), "-c", "Release", "--no-build", "-o", "feed", "-p:MinVerSkip=true", $"-p:Version={Version}", "-p:PackAsTool=false");

    /// <summary>Compiles the program with Native AOT. Any incompatibility is a warning, and therefore an error.</summary>
    private async Task Publish()
    {
        await Repository.Tool("get-linker", Stop);

        // The compiler is restored to the shared package folder, where the next run finds it.
        var compiler = Directory.CreateDirectory(Path.Combine(_directory, "compiler")).FullName;
        await File.WriteAllTextAsync(
            Path.Combine(compiler, "compiler.csproj"),
            """<Project Sdk="Microsoft.NET.Sdk"><PropertyGroup><TargetFramework>net10.0</TargetFramework><PublishAot>true</PublishAot></PropertyGroup></Project>""",
            Stop);
        await Dotnet("restore", compiler, "--use-current-runtime", "--packages", Packages);
        await Dotnet("publish", "example.csproj", "--use-current-runtime", "-p:PublishAot=true", "-p:TrimmerSingleWarn=false", "-o", "native");
    }

    /// <summary>Writes a program: the first example in a package's README.</summary>
    private async Task WriteExample(string project, params string[] packages)
    {
        // The package is restored to a private folder, because the shared one would keep a stale version of it.
        await Write("nuget.config", $"""
            <configuration>
              <config><add key="globalPackagesFolder" value="packages" /></config>
              <packageSources><add key="here" value="feed" /></packageSources>
              <fallbackPackageFolders><add key="others" value="{Packages}" /></fallbackPackageFolders>
            </configuration>
            """);
        await Write("example.csproj", $"""
            <Project Sdk="Microsoft.NET.Sdk">
              <PropertyGroup>
                <OutputType>Exe</OutputType>
                <TargetFramework>net10.0</TargetFramework>
                <Nullable>enable</Nullable>
                <ImplicitUsings>enable</ImplicitUsings>
                <TreatWarningsAsErrors>true</TreatWarningsAsErrors>
                <NuGetAudit>false</NuGetAudit>
              </PropertyGroup>
              <ItemGroup>{string.Concat(packages.Select(static package => $"""<PackageReference Include="{package}" Version="{Version}" />"""))}</ItemGroup>
            </Project>
            """);
        var readme = await File.ReadAllTextAsync(Path.Combine(Repository.Root, project, "README.md"), Stop);
        await Write("example.cs", readme.Split("```csharp")[1].Split("```")[0].Replace("\"http://localhost:2379\"", "args[0]", StringComparison.Ordinal));
    }

    private Task Write(string file, string text) => File.WriteAllTextAsync(Path.Combine(_directory, file), text, Stop);

    private Task<string> Dotnet(params string[] arguments) => Run("dotnet", arguments);

    private async Task<string> Run(string program, params string[] arguments)
    {
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = _directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        using var process = Process.Start(start)!;
        var run = await Tool.End(process, Stop);
        Assert.True(run.ExitCode == 0, $"{program} {string.Join(' ', arguments)}: {run.All}");
        return run.Output.ReplaceLineEndings("\n");
    }
}
