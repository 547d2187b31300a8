using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;
using Microsoft.Extensions.Logging;

namespace Granary.Aspire.Hosting;

/// <summary>
/// Exports the server's traces to the dashboard. Aspire describes its receiver in <c>OTEL_*</c> variables. The server reads the headers, with the API key,
/// and the batch delay from those, but takes the address and its own identity only from etcd's settings.
/// </summary>
internal static partial class DashboardTracing
{
    private const string InstanceAttribute = "service.instance.id=";

    public static IResourceBuilder<T> WithDashboardTracing<T>(this IResourceBuilder<T> builder)
        where T : IResourceWithEnvironment => builder.WithOtlpExporter(OtlpProtocol.Grpc).WithEnvironment(Translate);

    private static void Translate(EnvironmentCallbackContext context)
    {
        var variables = context.EnvironmentVariables;

        // A published application has no dashboard.
        if (!variables.TryGetValue("OTEL_EXPORTER_OTLP_ENDPOINT", out var address))
        {
            return;
        }

        // Aspire falls back to HTTP if the dashboard has no gRPC endpoint.
        if (variables.GetValueOrDefault("OTEL_EXPORTER_OTLP_PROTOCOL") is not "grpc")
        {
            LogNoGrpcEndpoint(context.Logger);
            return;
        }

        variables["ETCD_ENABLE_DISTRIBUTED_TRACING"] = "true";
        variables["ETCD_DISTRIBUTED_TRACING_ADDRESS"] = address;
        variables["ETCD_DISTRIBUTED_TRACING_SAMPLING_RATE"] = "1000000";

        // The dashboard assigns spans to a resource by its service name and instance ID.
        variables["ETCD_DISTRIBUTED_TRACING_SERVICE_NAME"] = variables.GetValueOrDefault("OTEL_SERVICE_NAME") ?? context.Resource.Name;
        if (variables.GetValueOrDefault("OTEL_RESOURCE_ATTRIBUTES") is string attributes
            && Array.Find(attributes.Split(','), static attribute => attribute.StartsWith(InstanceAttribute, StringComparison.Ordinal)) is { } instance)
        {
            variables["ETCD_DISTRIBUTED_TRACING_INSTANCE_ID"] = instance[InstanceAttribute.Length..];
        }
    }

    [LoggerMessage(1, LogLevel.Warning, "Tracing is off, because Granary exports only over gRPC and the dashboard has no such endpoint. Set ASPIRE_DASHBOARD_OTLP_ENDPOINT_URL.")]
    private static partial void LogNoGrpcEndpoint(ILogger logger);
}
