using System.Collections.Concurrent;
using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using OpenTelemetry;
using OpenTelemetry.Metrics;
using OpenTelemetry.Trace;

namespace Granary.Aspire.Tests;

/// <summary>The client integration, against a real server.</summary>
public sealed class ClientTests(ClientTests.Store store) : IClassFixture<ClientTests.Store>
{
    private const string Section = "Aspire:Granary:Client";

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task The_client_uses_the_named_connection_string_and_is_healthy()
    {
        var builder = Builder(("ConnectionStrings:store", store.Address));
        builder.AddGranaryClient("store");
        using var host = builder.Build();

        var client = host.Services.GetRequiredService<IGranaryClient>();
        await client.PutAsync("color", "blue", cancellationToken: Cancellation);
        Assert.Equal("blue", (await client.GetAsync("color", Cancellation))!.Value.ToString());
        Assert.Equal([("granary", HealthStatus.Healthy)], await Health(host));
    }

    [Fact]
    public async Task Each_keyed_client_has_its_own_server_and_health_check()
    {
        var builder = Builder(
            ("ConnectionStrings:up", store.Address),
            ("ConnectionStrings:down", $"http://127.0.0.1:{LoopbackPorts.Take()}"),
            ($"{Section}:down:ClientOptions:CallTimeout", "0.2"));
        builder.AddKeyedGranaryClient("up");
        builder.AddKeyedGranaryClient("down");
        using var host = builder.Build();

        Assert.Null(host.Services.GetService<IGranaryClient>());
        Assert.Null(await host.Services.GetRequiredKeyedService<IGranaryClient>("up").GetAsync("absent", Cancellation));
        Assert.Equal([("granary_down", HealthStatus.Unhealthy), ("granary_up", HealthStatus.Healthy)], await Health(host));
    }

    [Theory]
    [InlineData("my-store", "my_store")]
    [InlineData("1st.-store", "_1st_store")]
    [InlineData("my-store", "my-store", "my_store")]
    public void The_deployed_name_of_a_connection_string_is_the_fallback(string name, params string[] keys)
    {
        var builder = Builder([.. keys.Select(static (key, index) => ($"ConnectionStrings:{key}", $"http://127.0.0.1:{index + 1}"))]);
        builder.AddGranaryClient(name);

        Assert.Equal(["http://127.0.0.1:1"], OptionsOf(builder).Endpoints);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(4)]
    public void The_most_specific_connection_string_wins(int sources)
    {
        string[] keys = [$"{Section}:ConnectionString", $"{Section}:store:ConnectionString", "ConnectionStrings:store"];
        var builder = Builder([.. keys.Take(sources).Select(static (key, index) => (key, $"http://127.0.0.1:{index + 1}"))]);
        builder.AddGranaryClient("store", settings => settings.ConnectionString = sources == 4 ? "http://127.0.0.1:4" : settings.ConnectionString);

        Assert.Equal([$"http://127.0.0.1:{sources}"], OptionsOf(builder).Endpoints);
    }

    [Fact]
    public void Options_come_from_the_connection_string_then_the_sections_and_then_the_callback()
    {
        var builder = Builder(
            ("ConnectionStrings:store", $"{store.Address};UserName=app;CallTimeout=1;ConnectTimeout=1;KeepAlivePingDelay=1"),
            ($"{Section}:ClientOptions:Password", "a;\"b'"),
            ($"{Section}:ClientOptions:CallTimeout", "2"),
            ($"{Section}:ClientOptions:ConnectTimeout", "2"),
            ($"{Section}:store:ClientOptions:ConnectTimeout", "3"),
            ($"{Section}:store:ClientOptions:KeepAlivePingDelay", "3"));
        builder.AddGranaryClient("store", configureOptions: static options => options.KeepAlivePingDelay = TimeSpan.FromSeconds(4));

        var options = OptionsOf(builder);
        Assert.Equal(("app", "a;\"b'"), (options.UserName, options.Password));
        Assert.Equal((2, 3, 4), (options.CallTimeout.Seconds, options.ConnectTimeout.Seconds, options.KeepAlivePingDelay.Seconds));
    }

    [Theory]
    [InlineData("nothing")]
    [InlineData("DisableHealthChecks")]
    [InlineData("DisableTracing")]
    [InlineData("DisableMetrics")]
    public async Task Each_switch_disables_only_its_own_feature(string disabled)
    {
        var (spans, metrics) = (new Names<Activity>(static span => span.Source.Name), new Names<Metric>(static metric => metric.Name));
        var builder = Builder(("ConnectionStrings:store", store.Address), ($"{Section}:{disabled}", "true"));
        builder.AddGranaryClient("store");
        builder.Services.AddHealthChecks();
        builder.Services.AddOpenTelemetry()
            .WithTracing(tracing => tracing.AddProcessor(new SimpleActivityExportProcessor(spans)))
            .WithMetrics(meters => meters.AddReader(new BaseExportingMetricReader(metrics)));
        using var host = builder.Build();
        await host.StartAsync(Cancellation);

        await host.Services.GetRequiredService<IGranaryClient>().GetAsync("absent", Cancellation);
        host.Services.GetRequiredService<MeterProvider>().ForceFlush();
        Assert.Equal(
            (disabled != "DisableHealthChecks", disabled != "DisableTracing", disabled != "DisableMetrics"),
            ((await Health(host)).Length == 1, spans.Exported.Contains("Granary.Client"), metrics.Exported.Contains("granary.client.call.duration")));
    }

    [Fact]
    public void A_missing_connection_string_is_reported_with_the_remedy()
    {
        var builder = Builder();
        builder.AddKeyedGranaryClient("store");
        using var host = builder.Build();

        var error = Assert.Throws<InvalidOperationException>(() => host.Services.GetRequiredKeyedService<IGranaryClient>("store"));
        Assert.Contains("set ConnectionStrings:store", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_invalid_switch_is_named()
    {
        var error = Assert.Throws<InvalidOperationException>(static () => Builder(($"{Section}:DisableTracing", "yes")).AddGranaryClient("store"));
        Assert.Equal($"{Section}:DisableTracing is 'yes': it must be true or false.", error.Message);
    }

    [Fact]
    public void A_second_client_needs_a_key_of_its_own()
    {
        var builder = Builder();
        builder.AddGranaryClient("first");
        builder.AddKeyedGranaryClient("first");

        Assert.Contains("without a key", Assert.Throws<InvalidOperationException>(() => builder.AddGranaryClient("second")).Message, StringComparison.Ordinal);
        Assert.Contains("with the key first", Assert.Throws<InvalidOperationException>(() => builder.AddKeyedGranaryClient("first")).Message, StringComparison.Ordinal);
    }

    private static HostApplicationBuilder Builder(params (string Key, string Value)[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(null);
        builder.Configuration.AddInMemoryCollection(settings.Select(static setting => KeyValuePair.Create(setting.Key, (string?)setting.Value)));
        return builder;
    }

    private static GranaryClientOptions OptionsOf(HostApplicationBuilder builder)
    {
        using var host = builder.Build();
        return host.Services.GetRequiredService<IOptions<GranaryClientOptions>>().Value;
    }

    private static async Task<(string Name, HealthStatus Status)[]> Health(IHost host) =>
        [.. (await host.Services.GetRequiredService<HealthCheckService>().CheckHealthAsync(
            Cancellation)).Entries.Select(static entry => (entry.Key, entry.Value.Status)).Order()];

    /// <summary>One server for all tests of the class.</summary>
    public sealed class Store : IAsyncLifetime
    {
        private Server? _server;

        public string Address => _server!.Address;

        public async ValueTask InitializeAsync() => _server = await Server.Start(Product.Granary, Cancellation, "--engine=memory");

        public ValueTask DisposeAsync() => _server?.DisposeAsync() ?? ValueTask.CompletedTask;
    }

    private sealed class Names<T>(Func<T, string> nameOf) : BaseExporter<T>
        where T : class
    {
        public ConcurrentBag<string> Exported { get; } = [];

        public override ExportResult Export(in Batch<T> batch)
        {
            foreach (var item in batch)
            {
                Exported.Add(nameOf(item));
            }

            return ExportResult.Success;
        }
    }
}
