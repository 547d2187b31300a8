namespace Granary.Client.Tests.Packages;

/// <summary>Uses the packages as a new user would, by running examples from their READMEs outside the repository.</summary>
[Trait(Tier.Name, Tier.Full)]
public sealed partial class PackageTests(PackageFeed feed) : IClassFixture<PackageFeed>
{
    private const string QuickStartFeed = "~/granary-feed";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_tool_installs_and_serves()
    {
        var folder = Path.Combine(feed.Folder, "tool");
        await PackageFeed.Run(feed.Folder, "dotnet", "tool", "install", "granary", "--tool-path", folder, "--source", feed.Folder, "--version", PackageFeed.Version);

        // A development build has RocksDB only for this machine.
        Assert.NotEmpty(Directory.GetFiles(folder, "rocksdb.dll", SearchOption.AllDirectories));
        Assert.NotEmpty(Directory.GetFiles(folder, "librocksdb.dylib", SearchOption.AllDirectories));
        await using var server = Server.NotStarted(Product.Granary);
        server.Program = Path.Combine(folder, "granary");
        await server.StartAgain(Cancellation);
        await using var client = new GranaryClient(server.Address);
        Assert.Equal(2, (await client.PutAsync("key", "value", cancellationToken: Cancellation)).Revision);
    }

    [Theory]
    [InlineData(null)]
    [InlineData("PublishAot")]
    [Needs(Need.Etcd, Need.Linker)]
    public async Task The_example_of_the_client_prints_its_results(string? publishing)
    {
        Needs.Use(Need.Linker);
        using var project = new ExampleProject(feed, "Granary.Client");
        var program = await (publishing is null ? project.Build() : project.Publish(publishing));
        foreach (var product in Enum.GetValues<Product>())
        {
            await using var server = await Server.Start(product, Cancellation);
            var lines = (await PackageFeed.Run(project.Folder, program, server.Address)).Split('\n');
            Assert.Equal(["blue since revision 2", "True", "config/color = green", "config/color = blue", "config/color = green"], lines[..5]);
            Assert.StartsWith("deploying, fenced by ", lines[5], StringComparison.Ordinal);
            Assert.Equal("worker 1", lines[6]);
        }
    }

    [Fact]
    public async Task The_example_of_the_test_server_prints_only_its_results()
    {
        using var project = new ExampleProject(feed, "Granary.Testing", "Microsoft.Extensions.TimeProvider.Testing");
        using var example = Tool.Start(await project.Build(), []);
        var run = await Tool.End(example, Cancellation);
        Assert.Equal((0, "hello\nTrue"), (run.ExitCode, run.All.Trim()));
    }

    [Fact]
    [Needs(Need.Etcd)]
    public async Task The_quick_start_keeps_its_count_across_a_kill()
    {
        var page = new ManualPage("dotnet/quick-start.md");
        Assert.Equal($"dotnet pack Actors.sln -c Release -o {QuickStartFeed}\n", page.CodeUnder("Build the packages"));

        // The source goes into a private configuration, and not into the user's.
        var folder = Directory.CreateTempSubdirectory("granary-quick-start-");
        try
        {
            await File.WriteAllTextAsync(Path.Combine(folder.FullName, "nuget.config"), ExampleProject.NuGetConfig(null), Cancellation);
            var commands = page.CodeUnder("Create a project")
                .Replace(QuickStartFeed, $"'{feed.Folder}' --configfile nuget.config", StringComparison.Ordinal);
            await PackageFeed.Run(folder.FullName, "sh", "-ec", commands);

            var project = Path.Combine(folder.FullName, "Visits");
            await File.WriteAllTextAsync(Path.Combine(project, "Program.cs"), page.CodeUnder("Write a grain"), Cancellation);
            await PackageFeed.Run(project, "dotnet", "build", "-o", "bin/built");
            var url = $"http://127.0.0.1:{LoopbackPorts.Take()}";
            using var http = new HttpClient();
            foreach (var count in (string[])["1", "2"])
            {
                // The manual's dotnet run takes this environment from the launch profile.
                string[] arguments = [$"--urls={url}", $"--contentRoot={project}", "--environment=Development"];
                await using var app = new RunningExample($"{project}/bin/built/Visits", arguments);
                var store = (await app.AwaitLine("serving client requests on ")).Split(' ')[^1];
                await app.AwaitLine("Application started");
                using var response = await http.PostAsync($"{url}/home", content: null, Cancellation);
                Assert.Equal(count, await response.Content.ReadAsStringAsync(Cancellation));
                Assert.Contains("<html", await http.GetStringAsync($"{store}/console/", Cancellation), StringComparison.Ordinal);
                var keys = await PackageFeed.Run(project, EtcdBinaries.Etcdctl, "--endpoints", store, "get", "--prefix", "orleans/");
                Assert.Contains("page/home", keys, StringComparison.Ordinal);
            }
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    public async Task An_Orleans_client_subscribes_without_the_libraries_of_RocksDB()
    {
        using var project = new ExampleProject(
            feed, "Granary.Orleans.Client", "Granary.Streams.Client", "Microsoft.Orleans.Client");
        project.Write("example.cs", ProgramsIn("src/Granary.Streams.Client/README.md").First());
        var gateway = $"127.0.0.1:{LoopbackPorts.Take()}";
        project.Edit("127.0.0.1:30000", gateway);
        var program = await project.Build();
        var restored = await File.ReadAllTextAsync(Path.Combine(project.Folder, "obj", "project.assets.json"), Cancellation);
        Assert.DoesNotContain("\"RocksDB/", restored, StringComparison.OrdinalIgnoreCase);
        Assert.Empty(Directory.GetFiles(Path.GetDirectoryName(program)!, "*rocksdb*", SearchOption.AllDirectories));

        await using var server = await Server.Start(Product.Granary, Cancellation, $"--listen-orleans-url=http://{gateway}");
        await using var client = new GranaryClient(server.Address);
        await using var example = new RunningExample(program, []);

        // The subscription starts at an unknown time, so the key changes until the client reports it.
        await example.RunUntil(Eventually.Holds(
            "the client reports a change",
            async () =>
            {
                await client.PutAsync("config/color", "blue", cancellationToken: Cancellation);
                return example.Lines.Any(static line => line.StartsWith("changed at revision ", StringComparison.Ordinal));
            },
            RunningExample.StartTimeout,
            Cancellation));
        await example.Terminate();
    }

    [Fact]
    public async Task The_example_of_the_server_reads_what_it_has_written()
    {
        using var project = new ExampleProject(feed, "Granary.Server");
        var address = $"\"http://127.0.0.1:{LoopbackPorts.Take()}\"";
        project.Edit("\"data\" }", $"\"data\", [\"listen-client-urls\"] = {address}, [\"advertise-client-urls\"] = {address} }}");

        Assert.Contains("hello", (await PackageFeed.Run(project.Folder, await project.Build())).Split('\n'));
    }

    [Fact]
    public async Task The_example_of_the_Orleans_client_writes_through_the_gateway()
    {
        using var project = new ExampleProject(feed, "Granary.Orleans.Client", "Microsoft.Orleans.Client");
        var gateway = $"127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await Server.Start(Product.Granary, Cancellation, $"--listen-orleans-url=http://{gateway}");

        Assert.Contains("an Orleans client", (await PackageFeed.Run(project.Folder, await project.Build(), gateway)).Split('\n'));
    }

    [Fact]
    public async Task Every_program_in_the_manual_compiles()
    {
        var pages = Directory.GetFiles(Path.Combine(Repository.Root, "docs"), "*.md", SearchOption.AllDirectories).Append("README.md");
        var programs = pages.SelectMany(ProgramsIn).Distinct().ToList();
        Assert.NotEmpty(programs);
        using var project = new ExampleProject(feed, "Granary.Orleans.Server", "Granary.Server", "Granary.Testing");
        foreach (var program in programs)
        {
            project.Write("example.cs", program);
            await project.Build();
        }
    }

    [Fact]
    public async Task The_example_of_a_subscription_keeps_its_copy_across_a_kill()
    {
        using var project = new ExampleProject(feed, "Granary.Orleans.Server");
        project.Write("example.cs", new ManualPage("dotnet/streams.md").CodeUnder("Explicit subscriptions"));
        var program = await project.Build();
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var client = new GranaryClient(address);
        await using (await StartApplication(project, program, address))
        {
            await client.PutAsync("config/a", "1", cancellationToken: Cancellation);
            await client.PutAsync("config/b", "2", cancellationToken: Cancellation);
            await AwaitCopy("1", "2");
            await client.DeleteAsync("config/a", cancellationToken: Cancellation);
        }

        await using var restarted = await StartApplication(project, program, address);
        await AwaitCopy("2");
        await client.PutAsync("config/c", "3", cancellationToken: Cancellation);
        await AwaitCopy("2", "3");

        Task AwaitCopy(params string[] values) => Eventually.Holds(
            $"the copy has {string.Join(", ", values)}",
            async () => (await client.RangeAsync(KeyRange.Prefix("copy/"), cancellationToken: Cancellation)).KeyValues
                .Select(static copy => copy.Value.ToString()).SequenceEqual(values),
            Generous,
            Cancellation);
    }

    [Fact]
    public async Task The_first_grain_of_the_README_is_activated_by_its_key()
    {
        using var project = new ExampleProject(feed, "Granary.Orleans.Server");
        project.Write("example.cs", ProgramsIn("README.md").Last());
        var address = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        await using var application = await StartApplication(project, await project.Build(), address);
        await using var client = new GranaryClient(address);
        var put = await client.PutAsync("jobs/17", "resize", cancellationToken: Cancellation);
        await application.AwaitLine($"job 17 changed at revision {put.Revision}");
    }

    [Fact]
    public async Task The_TLS_example_of_the_Orleans_client_connects_only_if_the_system_trusts_the_CA()
    {
        using var project = new ExampleProject(feed, "Granary.Orleans.Client", "Microsoft.Orleans.Client", "Microsoft.Orleans.Connections.Security");
        var authority = new Authority(project.Folder, "peers");
        var (member, application) = (authority.Issue("member"), authority.Issue("application"));
        project.Write("usings.cs", "global using System.Security.Cryptography.X509Certificates;");
        var useTls = ExampleProject.CodeBlocks(new ManualPage("dotnet/gateway.md").Text, "cs").Single();
        project.Edit("using var host", $"builder.UseOrleansClient(client => {{ {useTls} }});\nusing var host");
        project.Edit("\"app.pem\", \"app-key.pem\"", "args[1], args[2]");

        // By default, an Orleans client retries its first connection for a long time.
        project.Edit(".AddGranaryClient()", ".AddGranaryClient().UseConnectionRetryFilter((_, _) => Task.FromResult(false))");
        var program = await project.Build();
        var gateway = $"127.0.0.1:{LoopbackPorts.Take()}";
        await using var server = await Server.Start(
            Product.Granary,
            Cancellation,
            $"--listen-orleans-url=https://{gateway}",
            $"--peer-cert-file={member.CertificateFile}",
            $"--peer-key-file={member.KeyFile}",
            $"--peer-trusted-ca-file={authority.CertificateFile}");
        string[] arguments = [gateway, application.CertificateFile, application.KeyFile];

        var trusting = await Tool.End(Tool.Start(program, arguments, ("SSL_CERT_FILE", authority.CertificateFile)), Cancellation);
        Assert.True(trusting.ExitCode == 0, trusting.All);
        Assert.Contains("an Orleans client", trusting.Output.Split('\n'));

        var distrusting = await Tool.End(Tool.Start(program, arguments), Cancellation);
        Assert.NotEqual(0, distrusting.ExitCode);
        Assert.True(distrusting.All.Contains("The remote certificate was rejected", StringComparison.Ordinal), distrusting.All);
    }

    [Fact]
    public async Task The_configuration_example_of_the_Orleans_providers_selects_all_four()
    {
        using var project = new ExampleProject(feed, "Granary.Orleans", "Microsoft.Orleans.Server");
        await using var server = await Server.Start(Product.Granary, Cancellation);
        var json = new ManualPage("dotnet/providers.md").CodeUnder("Configuration");
        project.Write("appsettings.json", json.Replace("http://localhost:2379", server.Address, StringComparison.Ordinal));
        project.Write("example.cs", """
            using Microsoft.Extensions.DependencyInjection;
            using Microsoft.Extensions.Hosting;

            using var host = Host.CreateApplicationBuilder(args).UseOrleans().Build();
            await host.StartAsync();
            await host.Services.GetRequiredService<IGrainFactory>().GetGrain<IVisitGrain>("first").Visit();
            await host.WaitForShutdownAsync();

            public interface IVisitGrain : IGrainWithStringKey
            {
                Task Visit();
            }

            public sealed class VisitGrain : Grain<int>, IVisitGrain, IRemindable
            {
                public async Task Visit()
                {
                    State++;
                    await WriteStateAsync();
                    await this.RegisterOrUpdateReminder("daily", TimeSpan.FromDays(1), TimeSpan.FromDays(1));
                }

                public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
            }
            """);
        await using var silo = new RunningExample(
            await project.Build(),
            [$"--contentRoot={project.Folder}", "--Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1", $"--Orleans:Endpoints:SiloPort={LoopbackPorts.Take()}", "--Orleans:Endpoints:GatewayPort=0"]);
        await using var client = new GranaryClient(server.Address);
        await silo.RunUntil(Eventually.Holds(
            "every provider has written a key",
            async () => (await client.RangeAsync(KeyRange.Prefix("orleans/"), cancellationToken: Cancellation)).KeyValues
                .Select(static entry => entry.Key.ToString().Split('/')[2]).ToHashSet().IsSupersetOf(["membership", "storage", "reminders", "directory"]),
            RunningExample.StartTimeout,
            Cancellation));
        await silo.Terminate();
    }

    [Fact]
    public async Task The_example_of_the_Aspire_app_host_runs_a_server_for_the_example_of_the_Aspire_client()
    {
        using var appHostProject = new ExampleProject(feed, "Granary.Aspire.Hosting", "Aspire.Hosting.AppHost");
        using var serviceProject = new ExampleProject(feed, "Granary.Aspire");
        var port = LoopbackPorts.Take();
        appHostProject.Edit("AddGranary(\"store\")", $"AddGranary(\"store\", port: {port})");
        var (appHostProgram, serviceProgram) = (await appHostProject.Build(), await serviceProject.Build());
        var (store, url) = ($"http://127.0.0.1:{port}", $"http://127.0.0.1:{LoopbackPorts.Take()}");

        var path = $"{Path.GetDirectoryName(GranaryProgram.UnderTest)}{Path.PathSeparator}{Environment.GetEnvironmentVariable("PATH")}";
        await using var appHost = new RunningExample(appHostProgram, AppHostSettings.Isolated(), ("PATH", path));
        await using var service = new RunningExample(serviceProgram, [$"--urls={url}", $"--ConnectionStrings:store={store}"]);
        using var http = new HttpClient { BaseAddress = new Uri(url) };
        await appHost.RunUntil(service.RunUntil(Eventually.Holds(
            "the service is healthy",
            async () => await Record.ExceptionAsync(() => http.GetStringAsync("/health", Cancellation)) is null,
            RunningExample.StartTimeout,
            Cancellation)));

        await using var client = new GranaryClient(store);
        await client.PutAsync("config/color", "blue", cancellationToken: Cancellation);
        Assert.Equal("blue", await http.GetStringAsync("/color", Cancellation));
        Assert.NotEmpty(Directory.GetFileSystemEntries(Path.Combine(appHostProject.Folder, "store.granary")));
        await service.Terminate();
        await appHost.Terminate();
    }

    private static async Task<RunningExample> StartApplication(ExampleProject project, string program, string address)
    {
        string[] arguments = ["--urls=http://127.0.0.1:0", $"--contentRoot={project.Folder}", $"--Granary:ListenClientUrls={address}"];
        var application = new RunningExample(program, arguments);
        await application.AwaitLine("Application started");
        return application;
    }

    private static IEnumerable<string> ProgramsIn(string page) =>
        ExampleProject.CodeBlocks(File.ReadAllText(Path.Combine(Repository.Root, page)), "csharp");
}
