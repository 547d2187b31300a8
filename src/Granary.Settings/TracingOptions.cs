namespace Granary.Settings;

/// <summary>The destination and sampling of traces.</summary>
/// <param name="Address">The host and port of an OTLP/gRPC receiver.</param>
/// <param name="ServiceName">Name of this service in traces; empty for the default.</param>
/// <param name="ServiceInstanceId">Distinguishes instances of the service; empty for none.</param>
/// <param name="SamplesPerMillion">The number of samples per million requests that have no trace context.</param>
internal sealed record TracingOptions(string Address, string ServiceName, string ServiceInstanceId, int SamplesPerMillion)
{
    /// <summary>Whether spans include the keys of their requests.</summary>
    public bool IncludesKeys { get; init; }
}
