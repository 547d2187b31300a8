using Granary.Aspire.Hosting;

namespace Aspire.Hosting.ApplicationModel;

/// <summary>A Granary server that runs as a local process.</summary>
/// <param name="name">The name of the resource.</param>
/// <param name="command">The <c>granary</c> program: a name on <c>PATH</c>, or a full path.</param>
/// <param name="workingDirectory">The directory that relative paths in the server's flags start from.</param>
public sealed class GranaryResource([ResourceName] string name, string command, string workingDirectory)
    : ExecutableResource(name, command, workingDirectory), IGranaryResource
{
    /// <inheritdoc/>
    public EndpointReference PrimaryEndpoint => field ??= new EndpointReference(this, ServerResource.EndpointName);

    /// <inheritdoc/>
    public ReferenceExpression ConnectionStringExpression => ReferenceExpression.Create($"{PrimaryEndpoint}");

    /// <summary>The full path of the data directory, or null if the server keeps its data in memory.</summary>
    public string? DataDirectory { get; internal set; }

    IEnumerable<KeyValuePair<string, ReferenceExpression>> IResourceWithConnectionString.GetConnectionProperties() => ServerResource.ConnectionProperties(this);
}
