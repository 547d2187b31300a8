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

    /// <summary>The address and the services, which a referencing resource receives as variables such as <c>NAME_HOST</c>.</summary>
    public static IEnumerable<KeyValuePair<string, ReferenceExpression>> ConnectionProperties(IGranaryResource resource)
    {
        yield return new("Host", ReferenceExpression.Create($"{resource.PrimaryEndpoint.Property(EndpointProperty.Host)}"));
        yield return new("Port", ReferenceExpression.Create($"{resource.PrimaryEndpoint.Property(EndpointProperty.Port)}"));
        yield return new("Uri", resource.ConnectionStringExpression);

        // In a store that starts empty, no service can have state under an earlier ID.
        var isDurable = resource is GranaryResource { DataDirectory: not null } || resource.HasAnnotationOfType<ContainerMountAnnotation>();
        var services = isDurable ? string.Join(',', resource.Annotations.OfType<SharingServices>().SelectMany(static one => one.Ids)) : "*";
        if (services.Length > 0)
        {
            yield return new("Services", ReferenceExpression.Create($"{services}"));
        }
    }

    /// <summary>The IDs of Orleans services that share the server.</summary>
    public sealed record SharingServices(string[] Ids) : IResourceAnnotation;
}
