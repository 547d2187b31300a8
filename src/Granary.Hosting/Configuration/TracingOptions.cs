namespace Granary.Hosting.Configuration;

/// <summary>Where traces go and which requests have one.</summary>
/// <param name="Address">Host and port of an OTLP receiver that speaks gRPC.</param>
/// <param name="ServiceName">Name of this service in traces.</param>
/// <param name="ServiceInstanceId">Distinguishes instances of the service; empty for none.</param>
/// <param name="SamplesPerMillion">The number of samples per million requests that have no trace context.</param>
internal sealed record TracingOptions(string Address, string ServiceName, string ServiceInstanceId, int SamplesPerMillion);
