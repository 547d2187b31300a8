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
    public static IConfigurationBuilder AddGranary(this IConfigurationBuilder builder, string prefix, params string[] endpoints) =>
        builder.AddGranary(prefix, UseEndpoints(endpoints));

    /// <summary>Adds a JSON document such as appsettings.json, and reloads it whenever it changes and is valid.</summary>
    /// <param name="builder">The configuration builder.</param>
    /// <param name="key">The key of the document, such as <c>config/shop.json</c>.</param>
    /// <param name="configure">Configures the source. It must add at least one endpoint.</param>
    public static IConfigurationBuilder AddGranaryJson(
        this IConfigurationBuilder builder, string key, Action<GranaryConfigurationSource> configure)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        ArgumentNullException.ThrowIfNull(configure);
        return builder.AddGranary(prefix: "", source =>
        {
            source.JsonKey = key;
            configure(source);
        });
    }

    /// <summary>Adds a JSON document such as appsettings.json, and reloads it whenever it changes and is valid.</summary>
    /// <param name="builder">The configuration builder.</param>
    /// <param name="key">The key of the document, such as <c>config/shop.json</c>.</param>
    /// <param name="endpoints">The addresses of the servers, such as <c>http://localhost:2379</c>.</param>
    public static IConfigurationBuilder AddGranaryJson(this IConfigurationBuilder builder, string key, params string[] endpoints) =>
        builder.AddGranaryJson(key, UseEndpoints(endpoints));

    private static Action<GranaryConfigurationSource> UseEndpoints(string[] endpoints)
    {
        ArgumentNullException.ThrowIfNull(endpoints);
        return source => Array.ForEach(endpoints, source.Client.Endpoints.Add);
    }
}
