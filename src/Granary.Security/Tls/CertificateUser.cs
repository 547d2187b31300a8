namespace Granary.Security.Tls;

/// <summary>A connection feature with the common name of the client certificate; set only if that name identifies the user.</summary>
internal sealed record CertificateUser(string? Name);
