using Aspire.Hosting;
using Aspire.Hosting.ApplicationModel;

namespace Granary.Aspire.Hosting;

/// <summary>The configuration that the executable and the container resource share.</summary>
internal static class ServerResource
{
    public const string EndpointName = "http";

    // Aspire would otherwise derive the provider type from the name of the resource's class.
    private const string OrleansProviderType = "Granary";

    /// <summary>Adds the endpoint, the health check, the console's link, tracing and the Orleans provider type.</summary>
    /// <param name="builder">The resource.</param>
    /// <param name="port">The port that clients connect to, or null for a free one.</param>
    /// <param name="listenHost">The address that the server listens on.</param>
    /// <param name="listenPort">The port that the server listens on, or null for a free one.</param>
    public static IResourceBuilder<T> AsServer<T>(this IResourceBuilder<T> builder, int? port, string listenHost, int? listenPort)
        where T : IGranaryResource
    {
        var endpoint = builder.Resource.PrimaryEndpoint;
        return builder
            .WithHttpEndpoint(port, listenPort, EndpointName)

            // The local proxy forwards TCP, whatever the transport. The ingress of a deployment has to know that gRPC needs HTTP/2.
            .WithEndpoint(EndpointName, static annotation => annotation.Transport = "http2")
            .WithArgs(
                $"--name={builder.Resource.Name}",
                ReferenceExpression.Create($"--listen-client-urls=http://{listenHost}:{endpoint.Property(EndpointProperty.TargetPort)}"),
                ReferenceExpression.Create($"--advertise-client-urls={endpoint}"))
            .WithHttpHealthCheck("/readyz", endpointName: EndpointName)
            .WithUrlForEndpoint(EndpointName, static url => url.DisplayLocation = UrlDisplayLocation.DetailsOnly)
            .WithUrlForEndpoint(EndpointName, static _ => new ResourceUrlAnnotation { Url = "/console", DisplayText = "Console" })
            .WithIconName("Database")
            .WithDashboardTracing()
            .WithOrleansProviderType(OrleansProviderType);
    }

    /// <summary>The parts of the address, which a referencing resource receives as variables such as <c>NAME_HOST</c>.</summary>
    public static IEnumerable<KeyValuePair<string, ReferenceExpression>> ConnectionProperties(IGranaryResource resource) =>
    [
        new("Host", ReferenceExpression.Create($"{resource.PrimaryEndpoint.Property(EndpointProperty.Host)}")),
        new("Port", ReferenceExpression.Create($"{resource.PrimaryEndpoint.Property(EndpointProperty.Port)}")),
        new("Uri", resource.ConnectionStringExpression),
    ];
}
