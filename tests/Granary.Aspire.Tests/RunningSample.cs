using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;

namespace Granary.Aspire.Tests;

/// <summary>
/// The sample's app host, with the orchestrator, the dashboard and two more servers: <c>cache</c> keeps its data in memory, and <c>missing</c> has no program.
/// </summary>
public sealed class RunningSample : IAsyncLifetime
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(180);

    private readonly string _directory = Directory.CreateTempSubdirectory("granary-aspire-").FullName;
    private DistributedApplication? _app;

    public DistributedApplication App => _app!;

    public string DataDirectory => Path.Combine(_directory, "data");

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        var builder = await DistributedApplicationTestingBuilder.CreateAsync<Projects.AspireAppHost>(
            [.. AppHostSettings.Isolated(), $"--program={GranaryProgram.UnderTest}", $"--data-dir={DataDirectory}"],
            static (options, _) => options.DisableDashboard = false,
            Cancellation);
        builder.Services.AddLogging(static logging => logging.AddFilter("System.Net.Http", LogLevel.Warning));
        builder.AddGranary("cache", program: GranaryProgram.UnderTest);
        builder.AddGranary("missing", program: Path.Combine(_directory, "granary"));

        // Aspire starts the service with dotnet run, which has telemetry and an update check of its own.
        builder.CreateResourceBuilder<IResourceWithEnvironment>("service")
            .WithEnvironment("DOTNET_CLI_TELEMETRY_OPTOUT", "1")
            .WithEnvironment("DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE", "true")
            .WithEnvironment("Logging__LogLevel__Default", "Warning");
        _app = await builder.BuildAsync(Cancellation);
        await App.StartAsync(Cancellation).WaitAsync(Timeout, Cancellation);
        foreach (var name in (string[])["store", "cache", "service", "aspire-dashboard"])
        {
            await Healthy(name);
        }
    }

    /// <summary>Waits until a resource is healthy, and fails as soon as it has exited.</summary>
    public Task<ResourceEvent> Healthy(string name) =>
        App.ResourceNotifications.WaitForResourceHealthyAsync(name, WaitBehavior.StopOnResourceUnavailable, Cancellation)
            .WaitAsync(Timeout, Cancellation);

    /// <summary>Connects to a server through Aspire's proxy.</summary>
    public async Task<GranaryClient> Connect(string name)
    {
        var options = new GranaryClientOptions { CallTimeout = Timeout };
        options.UseConnectionString((await App.GetConnectionStringAsync(name, Cancellation))!);
        return new GranaryClient(options);
    }

    /// <summary>Creates a client for the dashboard's telemetry API.</summary>
    public HttpClient Dashboard()
    {
        var client = App.CreateHttpClient("aspire-dashboard", "http");
        client.DefaultRequestHeaders.Add("x-api-key", App.Services.GetRequiredService<IConfiguration>()["AppHost:DashboardApiKey"]);
        return client;
    }

    public async ValueTask DisposeAsync()
    {
        if (_app is not null)
        {
            await _app.DisposeAsync();
        }

        Directory.Delete(_directory, recursive: true);
    }
}
