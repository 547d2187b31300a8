using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Granary.Client;

/// <summary>Registers the client with dependency injection and health checks.</summary>
public static class GranaryClientExtensions
{
    /// <summary>Registers an <see cref="IGranaryClient"/> as a singleton.</summary>
    /// <example>
    /// <code>
    /// builder.Services.AddGranaryClient(options =&gt; options.Endpoints.Add("http://localhost:2379"));
    /// builder.Services.AddHealthChecks().AddGranary();
    /// </code>
    /// </example>
    public static IServiceCollection AddGranaryClient(this IServiceCollection services, Action<GranaryClientOptions> configure)
    {
        ArgumentNullException.ThrowIfNull(services);
        ArgumentNullException.ThrowIfNull(configure);
        services.AddOptions<GranaryClientOptions>().Configure(configure).PostConfigure<IServiceProvider>(
            static (options, provider) => options.LoggerFactory ??= provider.GetService<ILoggerFactory>());
        services.TryAddSingleton<IGranaryClient>(static provider => new GranaryClient(provider.GetRequiredService<IOptions<GranaryClientOptions>>().Value));
        return services;
    }

    /// <summary>Registers an <see cref="IGranaryClient"/> as a singleton, with the options of <see cref="GranaryClientOptions.UseConnectionString"/>.</summary>
    public static IServiceCollection AddGranaryClient(this IServiceCollection services, string connectionString)
    {
        ArgumentException.ThrowIfNullOrWhiteSpace(connectionString);
        return services.AddGranaryClient(options => options.UseConnectionString(connectionString));
    }

    /// <summary>Registers an <see cref="IGranaryClient"/> as a singleton, with options from a configuration section.</summary>
    /// <param name="services">The services.</param>
    /// <param name="section">A section with the settings of a connection string, or with a whole one as its value or as <c>ConnectionString</c>.</param>
    public static IServiceCollection AddGranaryClient(this IServiceCollection services, IConfiguration section)
    {
        ArgumentNullException.ThrowIfNull(section);
        return services.AddGranaryClient(options => ClientSettings.Apply(options, section));
    }

    /// <summary>Adds a health check that is healthy while the store responds to a linearizable read.</summary>
    public static IHealthChecksBuilder AddGranary(this IHealthChecksBuilder builder, string name = "granary")
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new HealthCheckRegistration(
            name, static provider => new GranaryHealthCheck(provider.GetRequiredService<IGranaryClient>()), failureStatus: null, tags: null));
    }
}
