using Granary.Aspire;
using Granary.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Microsoft.Extensions.Hosting;

/// <summary>Registers an <see cref="IGranaryClient"/> with a health check, traces and metrics.</summary>
public static class AspireGranaryExtensions
{
    private const string TelemetryName = "Granary.Client";
    private const string HealthCheckName = "granary";

    /// <summary>Registers an <see cref="IGranaryClient"/> as a singleton, with the health check <c>granary</c>.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="connectionName">The name of the connection string, which is that of the resource in the app host.</param>
    /// <param name="configureSettings">Changes the settings after they are read from <c>Aspire:Granary:Client</c>.</param>
    /// <param name="configureOptions">Changes the client's options after the configuration is applied.</param>
    /// <exception cref="InvalidOperationException">A setting is invalid, or this method has been called before.</exception>
    public static void AddGranaryClient(
        this IHostApplicationBuilder builder,
        string connectionName,
        Action<GranaryClientSettings>? configureSettings = null,
        Action<GranaryClientOptions>? configureOptions = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(connectionName);
        Add(builder, connectionName, isKeyed: false, configureSettings, configureOptions);
    }

    /// <summary>Registers an <see cref="IGranaryClient"/> as a keyed singleton, with the health check <c>granary_NAME</c>.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="name">The service key and the name of the connection string, which is that of the resource in the app host.</param>
    /// <param name="configureSettings">Changes the settings after they are read from <c>Aspire:Granary:Client</c>.</param>
    /// <param name="configureOptions">Changes the client's options after the configuration is applied.</param>
    /// <exception cref="InvalidOperationException">A setting is invalid, or this method has been called before with the same name.</exception>
    public static void AddKeyedGranaryClient(
        this IHostApplicationBuilder builder,
        string name,
        Action<GranaryClientSettings>? configureSettings = null,
        Action<GranaryClientOptions>? configureOptions = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        Add(builder, name, isKeyed: true, configureSettings, configureOptions);
    }

    private static void Add(
        IHostApplicationBuilder builder, string name, bool isKeyed, Action<GranaryClientSettings>? configureSettings, Action<GranaryClientOptions>? configureOptions)
    {
        // Options accumulate, so a second call would create one client with the endpoints of two stores.
        if (!builder.Properties.TryAdd((typeof(AspireGranaryExtensions), isKeyed ? name : null), name))
        {
            throw new InvalidOperationException(
                $"A Granary client {(isKeyed ? $"with the key {name}" : "without a key")} is already registered. For another store, call AddKeyedGranaryClient with its name.");
        }

        var configuration = new ClientConfiguration(builder.Configuration, name);
        var settings = configuration.ReadSettings();
        configureSettings?.Invoke(settings);

        void Configure(GranaryClientOptions options) => configuration.Apply(options, settings.ConnectionString, configureOptions);

        if (isKeyed)
        {
            builder.Services.AddOptions<GranaryClientOptions>(name).Configure(Configure).PostConfigure<IServiceProvider>(
                static (options, provider) => options.LoggerFactory ??= provider.GetService<ILoggerFactory>());
            builder.Services.AddKeyedSingleton<IGranaryClient>(
                name, (services, _) => new GranaryClient(services.GetRequiredService<IOptionsMonitor<GranaryClientOptions>>().Get(name)));
        }
        else
        {
            builder.Services.AddGranaryClient(Configure);
        }

        if (!settings.DisableHealthChecks)
        {
            AddHealthCheck(builder.Services.AddHealthChecks(), isKeyed ? name : null);
        }

        if (!settings.DisableTracing)
        {
            builder.Services.AddOpenTelemetry().WithTracing(static tracing => tracing.AddSource(TelemetryName));
        }

        if (!settings.DisableMetrics)
        {
            builder.Services.AddOpenTelemetry().WithMetrics(static metrics => metrics.AddMeter(TelemetryName));
        }
    }

    private static void AddHealthCheck(IHealthChecksBuilder checks, string? serviceKey)
    {
        if (serviceKey is null)
        {
            checks.AddGranary(HealthCheckName);
        }
        else
        {
            checks.AddKeyedGranary($"{HealthCheckName}_{serviceKey}", serviceKey);
        }
    }
}
