using Microsoft.Extensions.Configuration;

namespace Granary.Configuration;

/// <summary>Adds the keys under a prefix as a configuration source.</summary>
public static class GranaryConfigurationExtensions
{
    /// <summary>Adds the keys under a prefix as settings, and reloads them whenever they change in the store.</summary>
    /// <param name="builder">The configuration builder.</param>
    /// <param name="prefix">The key prefix, such as <c>config/</c>.</param>
    /// <param name="configure">Configures the source. It must add at least one endpoint.</param>
    /// <example>
    /// <code>
    /// builder.Configuration.AddGranary("config/", source =&gt;
    /// {
    ///     source.Client.Endpoints.Add("http://localhost:2379");
    ///     source.IsOptional = true;
    /// });
    /// </code>
    /// </example>
    public static IConfigurationBuilder AddGranary(this IConfigurationBuilder builder, string prefix, Action<GranaryConfigurationSource> configure)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(prefix);
        ArgumentNullException.ThrowIfNull(configure);
        var source = new GranaryConfigurationSource { Prefix = prefix };
        configure(source);
        return builder.Add(source);
    }

    /// <summary>Adds the keys under a prefix as settings, and reloads them whenever they change in the store.</summary>
    /// <param name="builder">The configuration builder.</param>
    /// <param name="prefix">The key prefix, such as <c>config/</c>.</param>
    /// <param name="endpoints">The addresses of the servers, such as <c>http://localhost:2379</c>.</param>
    /// <example>
    /// <code>
    /// // The key config/Logging/LogLevel/Default becomes the setting Logging:LogLevel:Default.
    /// builder.Configuration.AddGranary("config/", "http://localhost:2379");
    /// </code>
    /// </example>
    public static IConfigurationBuilder AddGranary(this IConfigurationBuilder builder, string prefix, params string[] endpoints)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        return builder.AddGranary(prefix, source =>
        {
            foreach (var endpoint in endpoints)
            {
                source.Client.Endpoints.Add(endpoint);
            }
        });
    }
}
