namespace Aspire.Hosting.ApplicationModel;

/// <summary>A Granary server in an application. Its connection string is the URL of <see cref="PrimaryEndpoint"/>.</summary>
public interface IGranaryResource : IResourceWithConnectionString, IResourceWithEndpoints, IResourceWithEnvironment, IResourceWithArgs
{
    /// <summary>The endpoint that serves gRPC, the JSON API and the console.</summary>
    EndpointReference PrimaryEndpoint { get; }
}
