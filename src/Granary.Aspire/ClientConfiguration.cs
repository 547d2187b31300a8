using System.Data.Common;
using Granary.Client;
using Microsoft.Extensions.Configuration;

namespace Granary.Aspire;

/// <summary>Reads the configuration of one named client: the section of all clients, and then its subsection of that name.</summary>
internal sealed class ClientConfiguration(IConfiguration configuration, string name)
{
    private const string SectionName = "Aspire:Granary:Client";

    private readonly IConfigurationSection[] _sections = [configuration.GetSection(SectionName), configuration.GetSection($"{SectionName}:{name}")];

    /// <exception cref="InvalidOperationException">A switch is neither true nor false.</exception>
    public GranaryClientSettings ReadSettings() => new()
    {
        ConnectionString = ConnectionStrings.Of(configuration, name) ?? Find(nameof(GranaryClientSettings.ConnectionString))?.Value,
        DisableHealthChecks = IsOn(nameof(GranaryClientSettings.DisableHealthChecks)),
        DisableTracing = IsOn(nameof(GranaryClientSettings.DisableTracing)),
        DisableMetrics = IsOn(nameof(GranaryClientSettings.DisableMetrics)),
    };

    /// <summary>Applies the connection string, the <c>ClientOptions</c> sections and the callback, in this order.</summary>
    /// <exception cref="ArgumentException">The connection string or an option is invalid.</exception>
    /// <exception cref="InvalidOperationException">None of them names an endpoint.</exception>
    public void Apply(GranaryClientOptions options, string? connectionString, Action<GranaryClientOptions>? configure)
    {
        // The options have the names of a connection string's settings, so the client parses and checks them.
        var overrides = new DbConnectionStringBuilder();
        foreach (var option in _sections.SelectMany(static section => section.GetSection("ClientOptions").GetChildren()))
        {
            overrides[option.Key] = option.Value ?? string.Join(',', option.GetChildren().Select(static item => item.Value));
        }

        foreach (var text in (string?[])[connectionString, overrides.ConnectionString])
        {
            if (!string.IsNullOrWhiteSpace(text))
            {
                options.UseConnectionString(text);
            }
        }

        configure?.Invoke(options);
        if (options.Endpoints.Count == 0)
        {
            throw new InvalidOperationException(
                $"The Granary client {name} has no server. Reference the resource {name} in the app host, or set ConnectionStrings:{name} or {SectionName}:ConnectionString.");
        }
    }

    private IConfigurationSection? Find(string key) => _sections.Select(section => section.GetSection(key)).LastOrDefault(static setting => !string.IsNullOrEmpty(setting.Value));

    private bool IsOn(string key) => Find(key) is { } setting
        && (bool.TryParse(setting.Value, out var isOn) ? isOn : throw new InvalidOperationException($"{setting.Path} is '{setting.Value}': it must be true or false."));
}
