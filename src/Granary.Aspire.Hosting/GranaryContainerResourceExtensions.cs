using Aspire.Hosting.ApplicationModel;
using Granary.Aspire.Hosting;

namespace Aspire.Hosting;

/// <summary>Adds a Granary server that runs in a container.</summary>
public static class GranaryContainerResourceExtensions
{
    // These match silo-config/container/Dockerfile.
    private const int ContainerPort = 2379;
    private const string DataDirectory = "/data";

    /// <summary>Adds a server that runs in a container. Its data is lost with the container, unless <see cref="WithDataVolume"/> is called.</summary>
    /// <param name="builder">The application.</param>
    /// <param name="name">The name of the resource, and of its connection string.</param>
    /// <param name="image">An image built from Granary's Dockerfile, with an optional tag. There is no default, because no image is published.</param>
    /// <param name="port">The port on the host that clients connect to, or null for a free one.</param>
    public static IResourceBuilder<GranaryContainerResource> AddGranaryContainer(
        this IDistributedApplicationBuilder builder, [ResourceName] string name, string image, int? port = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentException.ThrowIfNullOrWhiteSpace(image);

        // Any argument replaces all of the image's default arguments, including its data directory.
        return builder.AddResource(new GranaryContainerResource(name))
            .WithImage(image)
            .AsServer(port, listenHost: "0.0.0.0", ContainerPort)
            .WithArgs($"--data-dir={DataDirectory}");
    }

    /// <summary>Stores the server's data in a named volume, so that it outlives the container.</summary>
    /// <param name="builder">The resource.</param>
    /// <param name="name">The name of the volume, or null for one derived from the names of the application and the resource.</param>
    public static IResourceBuilder<GranaryContainerResource> WithDataVolume(this IResourceBuilder<GranaryContainerResource> builder, string? name = null)
    {
        ArgumentNullException.ThrowIfNull(builder);
        return builder.WithVolume(name ?? VolumeNameGenerator.Generate(builder, "data"), DataDirectory);
    }
}
