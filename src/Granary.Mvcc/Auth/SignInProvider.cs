namespace Granary.Mvcc.Auth;

/// <summary>What a browser needs for the authorization code flow. The endpoints are null until the issuer has been reached.</summary>
public sealed record SignInProvider(
    string Name, string Issuer, string ClientId, string Scopes, Uri? AuthorizationEndpoint, Uri? TokenEndpoint);
