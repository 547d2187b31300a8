using Granary.Settings;

namespace Granary.Server.Commands;

/// <summary>How to reach a running server.</summary>
/// <param name="Endpoint">HOST:PORT, or a URL of scheme http or https.</param>
/// <param name="User">The user's name, if the server has authentication enabled.</param>
/// <param name="AuthorityFile">PEM file of the certificates to trust instead of the system's.</param>
/// <param name="CertificateFile">PEM file of the client's certificate.</param>
/// <param name="KeyFile">PEM file of its key.</param>
/// <param name="Prefix">The prefix of this server's command-line options, for error messages.</param>
internal sealed record EndpointOptions(
    string Endpoint,
    string? User = null,
    string? AuthorityFile = null,
    string? CertificateFile = null,
    string? KeyFile = null,
    string Prefix = "")
{
    /// <summary>The password, which is only sent with a <see cref="User"/>.</summary>
    public string? Password { get; init; }

    /// <summary>The cluster's secret, which replaces the certificates and implies TLS.</summary>
    public ClusterSecret? Secret { get; init; }

    /// <summary>Returns an identity provider's token, which replaces the user and the password.</summary>
    public Func<CancellationToken, ValueTask<string>>? TokenProvider { get; init; }
}
