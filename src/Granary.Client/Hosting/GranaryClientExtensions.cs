using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Diagnostics.HealthChecks;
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
        services.Configure(configure);
        services.TryAddSingleton<IGranaryClient>(static provider => new GranaryClient(provider.GetRequiredService<IOptions<GranaryClientOptions>>().Value));
        return services;
    }

    /// <summary>Adds a health check that is healthy while the store responds to a linearizable read.</summary>
    public static IHealthChecksBuilder AddGranary(this IHealthChecksBuilder builder, string name = "granary")
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.Add(new HealthCheckRegistration(
            name, static provider => new GranaryHealthCheck(provider.GetRequiredService<IGranaryClient>()), failureStatus: null, tags: null));
    }
}
