namespace Granary.Aspire;

/// <summary>The settings of the client integration, read from the configuration section <c>Aspire:Granary:Client</c>.</summary>
public sealed class GranaryClientSettings
{
    /// <summary>The connection string, such as <c>http://localhost:2379</c>. <c>ConnectionStrings:NAME</c> overrides the section's value.</summary>
    public string? ConnectionString { get; set; }

    /// <summary>Whether to omit the health check.</summary>
    public bool DisableHealthChecks { get; set; }

    /// <summary>Whether to omit the client's activity source from OpenTelemetry.</summary>
    public bool DisableTracing { get; set; }

    /// <summary>Whether to omit the client's meter from OpenTelemetry.</summary>
    public bool DisableMetrics { get; set; }
}
