using Granary.Client;
using Granary.Server;
using Granary.TestShop;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Granary.Application.Tests.Support;

/// <summary>The base of tests that run the shop's members in their own process.</summary>
public abstract class EmbeddedTest : IAsyncDisposable
{
    private readonly string _home = Directory.CreateTempSubdirectory("granary-application-").FullName;
    private readonly List<GranaryHost> _hosts = [];

    protected static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>The warnings and errors of all members.</summary>
    protected RecordedLog Log { get; } = new();

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_hosts.Select(static host => host.DisposeAsync().AsTask()));
        Directory.Delete(_home, recursive: true);
        GC.SuppressFinalize(this);
    }

    protected static IGranaryClient StoreOf(GranaryHost host) => host.Services.GetRequiredService<IGranaryClient>();

    protected static IGrainFactory GrainsOf(GranaryHost host) => host.Services.GetRequiredService<IGrainFactory>();

    protected static ICartGrain Cart(GranaryHost host, string key) => GrainsOf(host).GetGrain<ICartGrain>(key);

    protected static Task AwaitKey(GranaryHost host, string key) =>
        Eventually.Holds($"{key} exists", async () => await StoreOf(host).GetAsync(key, Cancellation) is not null, Generous, Cancellation);

    protected Dictionary<string, string> NewServer(string name = "single")
    {
        var peer = $"http://127.0.0.1:{LoopbackPorts.Take()}";
        return new()
        {
            ["name"] = name,
            ["data-dir"] = Path.Combine(_home, name),
            ["log-level"] = "warn",
            ["listen-client-urls"] = "http://127.0.0.1:0",
            ["advertise-client-urls"] = "http://127.0.0.1:0",
            ["listen-peer-urls"] = peer,
            ["initial-advertise-peer-urls"] = peer,
        };
    }

    protected List<Dictionary<string, string>> NewMembers(int count)
    {
        var members = Enumerable.Range(0, count).Select(index => NewServer($"member-{index}")).ToList();
        foreach (var member in members)
        {
            member["engine"] = "raft";
            member["initial-cluster"] = string.Join(',', members.Select(static one => $"{one["name"]}={one["listen-peer-urls"]}"));
        }

        return members;
    }

    protected async Task<GranaryHost> Start(Dictionary<string, string> settings, Action<ISiloBuilder>? configure = null)
    {
        var host = await Task.Run(() => GranaryHost.StartAsync(settings, Configure, Cancellation), Cancellation);
        lock (_hosts)
        {
            _hosts.Add(host);
        }

        return host;

        void Configure(ISiloBuilder silo)
        {
            silo.AddShop().Services.AddSingleton<ILoggerProvider>(Log);
            configure?.Invoke(silo);
        }
    }
}
