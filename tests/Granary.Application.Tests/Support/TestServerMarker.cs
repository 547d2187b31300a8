#pragma warning disable IDE0130 // The namespace is how a test host is recognized.
namespace Microsoft.AspNetCore.TestHost;

/// <summary>Stands for the services that ASP.NET Core's test server registers.</summary>
internal sealed class TestServerMarker;
