using Granary.Api;
using Granary.Grains.Tracing;
using Granary.Hosting.Configuration;
using Granary.Replication.Commits;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Granary.Hosting.Tracing;

/// <summary>
/// Exports the spans of sampled requests over OTLP: RPC, grain call, evaluate, commit, apply. With tracing disabled, there is no listener and no span is
/// created.
/// </summary>
internal static class TracingExtensions
{
    public static void AddGranaryTracing(this IServiceCollection services, TracingOptions? options)
    {
        if (options is null)
        {
            return;
        }

        services.AddOpenTelemetry().WithTracing(tracing => tracing
            .SetResourceBuilder(ResourceBuilder.CreateEmpty().AddService(
                options.ServiceName,
                serviceVersion: ProductVersion.Granary,
                autoGenerateServiceInstanceId: false,
                serviceInstanceId: options.ServiceInstanceId.Length > 0 ? options.ServiceInstanceId : null))
            .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(options.SamplesPerMillion / 1e6)))
            .AddAspNetCoreInstrumentation()
            .AddSource(GrainTrace.SourceName, CommitLogMetrics.Name)
            .AddOtlpExporter(exporter =>
            {
                exporter.Protocol = OtlpExportProtocol.Grpc;
                exporter.Endpoint = new Uri(options.Address.Contains("://", StringComparison.Ordinal) ? options.Address : "http://" + options.Address);
            }));
    }
}
