using Aspire.Hosting.ApplicationModel;
using Granary.Aspire.Hosting;

namespace Aspire.Hosting;

/// <summary>Declares the Orleans services that share a Granary server.</summary>
public static class GranaryServicesExtensions
{
    /// <summary>Lets services with <c>UseGranary()</c> start beside each other's state. A server without a disk admits any.</summary>
    /// <typeparam name="T">The kind of the server.</typeparam>
    /// <param name="builder">The resource.</param>
    /// <param name="serviceIds">The Orleans service IDs of all of them.</param>
    public static IResourceBuilder<T> WithServices<T>(this IResourceBuilder<T> builder, params string[] serviceIds)
        where T : IGranaryResource
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(serviceIds);
        return builder.WithAnnotation(new ServerResource.SharingServices(serviceIds));
    }
}
