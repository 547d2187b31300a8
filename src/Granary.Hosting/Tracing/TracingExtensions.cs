using Granary.Api;
using Granary.Grains.Tracing;
using Granary.Replication.Commits;
using Granary.Settings;
using OpenTelemetry;
using OpenTelemetry.Exporter;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace Granary.Hosting.Tracing;

/// <summary>
/// Exports the spans of sampled requests over OTLP: RPC, grain call, write, evaluate, commit, apply. With tracing disabled, there is no listener and no
/// span is created.
/// </summary>
internal static partial class TracingExtensions
{
    public static void AddGranaryTracing(this IServiceCollection services, ServerOptions server)
    {
        if (server.Tracing is not { } options)
        {
            return;
        }

        if (options.ServiceName.Length == 0)
        {
            options = options with { ServiceName = DefaultServiceName(server) };
        }

        services.AddOpenTelemetry().WithTracing(tracing => tracing
            .SetResourceBuilder(ResourceBuilder.CreateEmpty().AddService(
                options.ServiceName,
                serviceVersion: ProductVersion.Granary,
                autoGenerateServiceInstanceId: false,
                serviceInstanceId: options.ServiceInstanceId.Length > 0 ? options.ServiceInstanceId : null))
            .SetSampler(new ParentBasedSampler(new TraceIdRatioBasedSampler(options.SamplesPerMillion / 1e6)))
            .AddSource(GrainTrace.SourceName, CommitLogMetrics.Name)
            .AddProcessor(provider => NewProcessor(options, provider.GetRequiredService<ILogger<ReportingExporter>>())));
        services.AddSingleton<IOutgoingGrainCallFilter, GrainCallSpans>();
    }

    // Jaeger labels and colors each row by its service name only, so the members of a cluster need different ones.
    private static string DefaultServiceName(ServerOptions server)
    {
        const string Product = "granary";
        if (Environment.GetEnvironmentVariable("OTEL_SERVICE_NAME") is { Length: > 0 } name)
        {
            return name;
        }

        if (!server.IsCluster)
        {
            return Product;
        }

        return server.Name.StartsWith(Product, StringComparison.Ordinal) ? server.Name : $"{Product}-{server.Name}";
    }

    // The library's options also come from its OTEL_* variables, such as the headers for a receiver that needs credentials.
    private static BatchActivityExportProcessor NewProcessor(TracingOptions options, ILogger logger)
    {
        var exporter = new OtlpExporterOptions
        {
            Protocol = OtlpExportProtocol.Grpc,
            Endpoint = new Uri(options.Address.Contains("://", StringComparison.Ordinal) ? options.Address : "http://" + options.Address),
        };
        LogDestination(logger, exporter.Endpoint.Authority, options.ServiceName, options.SamplesPerMillion);
        var batch = exporter.BatchExportProcessorOptions;
        return new BatchActivityExportProcessor(
            new ReportingExporter(exporter, logger), batch.MaxQueueSize, batch.ScheduledDelayMilliseconds, batch.ExporterTimeoutMilliseconds, batch.MaxExportBatchSize);
    }

    [LoggerMessage(1, LogLevel.Information, "Exporting traces to {Address} as service {Service}: {Rate} per million requests, and each request with a sampled traceparent header.")]
    private static partial void LogDestination(ILogger logger, string address, string service, int rate);
}
