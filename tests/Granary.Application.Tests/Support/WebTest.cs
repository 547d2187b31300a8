using Granary.Client;
using Granary.TestShop;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Granary.Application.Tests.Support;

/// <summary>The base of tests that run web applications with <c>UseGranary()</c> in their own process.</summary>
public abstract class WebTest : IAsyncDisposable
{
    /// <summary>A setting that maps <c>/metrics</c>, for an application that adds the Prometheus exporter.</summary>
    protected const string WithMetrics = "Metrics=true";

    private readonly List<WebApplication> _apps = [];

    protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    protected string ContentRoot { get; } = Directory.CreateTempSubdirectory("granary-web-").FullName;

    /// <summary>The client URL of the store, unless a test sets another.</summary>
    protected string StoreUrl { get; } = $"http://127.0.0.1:{LoopbackPorts.Take()}";

    protected RecordedLog Log { get; } = new();

    protected virtual TimeSpan StartTimeout => Generous;

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_apps.ToList().Select(Stop));
        TestContext.Current.TestOutputHelper?.WriteLine(string.Join('\n', Log.Messages.TakeLast(60)));
        Directory.Delete(ContentRoot, recursive: true);
        GC.SuppressFinalize(this);
    }

    protected static IGranaryClient StoreOf(IHost app) => app.Services.GetRequiredService<IGranaryClient>();

    protected static IGrainFactory GrainsOf(IHost app) => app.Services.GetRequiredService<IGrainFactory>();

    protected static ICartGrain Cart(IHost app, string key) => GrainsOf(app).GetGrain<ICartGrain>(key);

    /// <summary>Places an order, and waits for the grain that subscribes to its key.</summary>
    protected static async Task Ship(IHost app, string order)
    {
        await StoreOf(app).PutAsync($"orders/{order}", "", cancellationToken: Cancellation);
        await AwaitKey(app, $"shipped/{order}");
    }

    protected static Task AwaitKey(IHost app, string key) =>
        Eventually.Holds($"{key} exists", async () => await StoreOf(app).GetAsync(key, Cancellation) is not null, Generous, Cancellation);

    /// <summary>The flags of a <c>GranaryHost</c> that serves <see cref="StoreUrl"/>.</summary>
    protected Dictionary<string, string> NewServer(string engine = "embedded") => new()
    {
        ["engine"] = engine,
        ["data-dir"] = Path.Combine(ContentRoot, "server"),
        ["log-level"] = "error",
        ["listen-client-urls"] = StoreUrl,
        ["advertise-client-urls"] = StoreUrl,
    };

    /// <summary>The flags of such a server that is the only member of a Raft cluster.</summary>
    protected Dictionary<string, string> NewRaftServer()
    {
        var peer = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        var flags = NewServer("raft");
        flags["name"] = "a";
        flags["initial-cluster"] = $"a={peer}";
        flags["listen-peer-urls"] = flags["initial-advertise-peer-urls"] = peer;
        return flags;
    }

    /// <summary>Returns the settings of each founder of a Raft cluster.</summary>
    protected static List<string[]> NewMembers(int count)
    {
        var peers = Enumerable.Range(0, count).Select(static _ => $"http://127.0.0.1:{LoopbackPorts.Take()}").ToList();
        var cluster = string.Join(',', peers.Select(static (peer, index) => $"member-{index}={peer}"));
        string[] shared = ["Granary:Engine=raft", $"Granary:InitialCluster={cluster}", "Granary:ListenClientUrls=http://127.0.0.1:0"];
        return [.. peers.Select((peer, index) => (string[])[.. shared, $"Granary:Name=member-{index}", $"Granary:ListenPeerUrls={peer}"])];
    }

    protected Task<WebApplication> Start(params string[] settings) => Start(static silo => silo.UseGranary(), settings);

    protected async Task<WebApplication> Start(Action<ISiloBuilder> configure, params string[] settings)
    {
        string[] defaults =
        [
            "urls=http://127.0.0.1:0", $"Granary:ListenClientUrls={StoreUrl}", "Orleans:Endpoints:AdvertisedIPAddress=127.0.0.1",
            $"Orleans:Endpoints:SiloPort={LoopbackPorts.Take()}", "Orleans:Endpoints:GatewayPort=0",
        ];
        var builder = WebApplication.CreateBuilder([$"contentRoot={ContentRoot}", .. defaults, .. settings]);
        builder.Logging.ClearProviders().AddProvider(Log).SetMinimumLevel(LogLevel.Warning).AddFilter("Granary", LogLevel.Information);
        builder.UseOrleans(configure);
        var app = builder.Build();
        app.MapHealthChecks("/health");
        if (settings.Contains(WithMetrics))
        {
            app.MapPrometheusScrapingEndpoint();
        }

        MapMore(app);
        app.MapGet("/add", () => Cart(app, "web").Add());
        app.MapGet("/lock", (CancellationToken aborted) => GrainsOf(app).GetGrain<IProbeGrain>("web").TakeLock(aborted));
        try
        {
            await app.StartAsync(Cancellation).WaitAsync(StartTimeout, Cancellation);
        }
        catch
        {
            await app.DisposeAsync();
            throw;
        }

        lock (_apps)
        {
            _apps.Add(app);
        }

        return app;
    }

    /// <summary>Adds the endpoints that only one class of tests needs.</summary>
    protected virtual void MapMore(WebApplication app)
    {
    }

    protected async Task Stop(WebApplication app)
    {
        lock (_apps)
        {
            _apps.Remove(app);
        }

        await app.StopAsync(CancellationToken.None);
        await app.DisposeAsync();
    }
}
