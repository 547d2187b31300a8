using System.IO.Compression;

namespace Granary.Client.Tests.Packages;

/// <summary>Uses the packages as a new user would, by running the first example of each README as a program.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed class PackageTests(PackageFeed feed) : IClassFixture<PackageFeed>
{
    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public void Every_package_has_a_README_and_XML_docs_for_each_of_its_frameworks()
    {
        string[] onNet8 = ["Aspire", "Client", "Configuration", "DataProtection", "DistributedLock", "Protos"];
        var projects = ((string[])["src", "grains"]).SelectMany(static folder => Directory.GetDirectories(Path.Combine(Repository.Root, folder)))
            .SelectMany(static folder => Directory.GetFiles(folder, "*.csproj")).Select(Path.GetFileNameWithoutExtension).Append("Granary.Protos").ToList();
        Assert.Equal(projects.Append("granary").Select(Named).Order(), Directory.GetFiles(feed.Folder, "*.nupkg").Order());
        foreach (var project in projects)
        {
            using var package = ZipFile.OpenRead(Named(project));
            var files = package.Entries.Select(static entry => entry.FullName).ToList();
            Assert.Contains(files, static file => file.EndsWith(".md", StringComparison.Ordinal));
            var assemblies = files.FindAll(static file => file.EndsWith(".dll", StringComparison.Ordinal));
            Assert.Equal(onNet8.Contains(project!["Granary.".Length..]) ? ["net10.0", "net8.0"] : ["net10.0"], assemblies.Select(static file => file.Split('/')[1]).Order());
            Assert.All(assemblies, assembly => Assert.Contains(Path.ChangeExtension(assembly, "xml"), files));
        }

        string Named(string? id) => Path.Combine(feed.Folder, $"{id}.{PackageFeed.Version}.nupkg");
    }

    [Fact]
    public async Task The_tool_installs_and_serves()
    {
        var folder = Path.Combine(feed.Folder, "tool");
        await PackageFeed.Run(feed.Folder, "dotnet", "tool", "install", "granary", "--tool-path", folder, "--source", feed.Folder, "--version", PackageFeed.Version);
        await using var server = Server.NotStarted(Product.Granary);
        server.Program = Path.Combine(folder, "granary");
        await server.StartAgain(Stop);
        await using var client = new GranaryClient(server.Address);
        Assert.Equal(2, (await client.PutAsync("key", "value", cancellationToken: Stop)).Revision);
    }

    [Theory]
    [InlineData("net10.0", null)]
    [InlineData("net10.0", "PublishAot")]
    [InlineData("net8.0", "SelfContained")]
    public async Task The_example_of_the_client_prints_its_results(string framework, string? publishing)
    {
        await Repository.Tool("get-linker", Stop);
        using var project = new ExampleProject(feed, framework, "Granary.Client");
        var program = await (publishing is null ? project.Build() : project.Publish(publishing));
        foreach (var product in Enum.GetValues<Product>())
        {
            await using var server = await Server.Start(product, Stop);
            var lines = (await PackageFeed.Run(project.Folder, program, server.Address)).Split('\n');
            Assert.Equal(["blue since revision 2", "True", "config/color = green", "config/color = blue", "config/color = green"], lines[..5]);
            Assert.StartsWith("deploying, fenced by ", lines[5], StringComparison.Ordinal);
            Assert.Equal("worker 1", lines[6]);
        }
    }

    [Fact]
    public async Task The_example_of_the_test_server_prints_only_its_results()
    {
        using var project = new ExampleProject(feed, "net10.0", "Granary.Testing", "Microsoft.Extensions.TimeProvider.Testing");
        using var example = Tool.Start(await project.Build(), []);
        var run = await Tool.End(example, Stop);
        Assert.Equal((0, "hello\nTrue"), (run.ExitCode, run.All.Trim()));
    }

    [Fact]
    public async Task The_example_of_the_server_runs_its_grain_and_serves_the_example_of_the_Orleans_client()
    {
        using var project = new ExampleProject(feed, "net10.0", "Granary.Server", "Granary.Orleans");
        using var orleansClient = new ExampleProject(feed, "net10.0", "Granary.Orleans.Client", "Microsoft.Orleans.Client");
        var (program, clientProgram) = (await project.Build(), await orleansClient.Build());
        var (address, gateway) = ($"http://127.0.0.1:{LoopbackPorts.Take()}", $"127.0.0.1:{LoopbackPorts.Take()}");
        using var example = Tool.Start(
            program, [$"--data-dir={project.Folder}/data", $"--listen-client-urls={address}", $"--advertise-client-urls={address}", $"--listen-orleans-url=http://{gateway}"]);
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
            Assert.Contains("an Orleans client", (await PackageFeed.Run(orleansClient.Folder, clientProgram, gateway)).Split('\n'));
            await Eventually.Holds(
                "both names are greeted",
                async () => (await client.RangeAsync(KeyRange.Prefix("greetings/"), cancellationToken: Stop)).KeyValues
                    .Select(static greeting => greeting.Value.ToString()).SequenceEqual(["Hello ann!", "Hello bob!"]),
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
}
