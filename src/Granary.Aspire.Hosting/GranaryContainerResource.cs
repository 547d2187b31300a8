using Granary.Aspire.Hosting;

namespace Aspire.Hosting.ApplicationModel;

/// <summary>A Granary server that runs in a container.</summary>
/// <param name="name">The name of the resource.</param>
public sealed class GranaryContainerResource([ResourceName] string name) : ContainerResource(name), IGranaryResource
{
    /// <inheritdoc/>
    public EndpointReference PrimaryEndpoint => field ??= new EndpointReference(this, ServerResource.EndpointName);

    /// <inheritdoc/>
    public ReferenceExpression ConnectionStringExpression => ReferenceExpression.Create($"{PrimaryEndpoint}");

    IEnumerable<KeyValuePair<string, ReferenceExpression>> IResourceWithConnectionString.GetConnectionProperties() => ServerResource.ConnectionProperties(this);
}
