using System.Net.Security;
using System.Security.Authentication;

namespace Granary.Settings;

/// <summary>The TLS settings for client connections; unused if all listen URLs are http://.</summary>
internal sealed record TlsOptions
{
    /// <summary>PEM file of the server's certificate, followed by its chain up to the CA.</summary>
    public string? CertificateFile { get; init; }

    /// <summary>PEM file of the certificate's key.</summary>
    public string? KeyFile { get; init; }

    /// <summary>PEM file of the CAs that are trusted for clients. If it is set, every client needs a certificate.</summary>
    public string? TrustedCaFile { get; init; }

    /// <summary>Whether each client needs a certificate, whose common name is then its user.</summary>
    public bool ClientCertAuth { get; init; }

    /// <summary>File of the certificates that are revoked, PEM or DER.</summary>
    public string? ClientCrlFile { get; init; }

    /// <summary>The host names of which a client's certificate must match one; empty for any.</summary>
    public IReadOnlyList<string> ClientCertAllowedHostnames { get; init; } = [];

    /// <summary>Whether the server generates a self-signed certificate if it has none.</summary>
    public bool AutoTls { get; init; }

    /// <summary>The validity of a generated certificate, in years.</summary>
    public int SelfSignedCertValidityYears { get; init; } = 1;

    /// <summary>
    /// The cipher suites allowed up to TLS 1.2; empty for all that the system supports. TLS 1.3 suites cannot be configured.
    /// </summary>
    public IReadOnlyList<TlsCipherSuite> CipherSuites { get; init; } = [];

    public SslProtocols MinVersion { get; init; } = SslProtocols.Tls12;

    /// <summary><see cref="SslProtocols.None"/> for the newest that there is.</summary>
    public SslProtocols MaxVersion { get; init; }

    /// <summary>The secret that replaces the certificate and the CAs.</summary>
    public ClusterSecret? Secret { get; init; }

    /// <summary>The hosts that a certificate from the secret names.</summary>
    public IReadOnlyList<string> Hosts { get; init; } = [];

    public bool HasCertificate => CertificateFile is not null || KeyFile is not null || Secret is not null;

    public bool RequiresClientCertificate => ClientCertAuth || TrustedCaFile is not null || Secret is not null;

    /// <summary>The enabled TLS versions.</summary>
    public SslProtocols Protocols =>
        (MinVersion <= SslProtocols.Tls12 ? SslProtocols.Tls12 : SslProtocols.None)
        | (MaxVersion is SslProtocols.None or SslProtocols.Tls13 ? SslProtocols.Tls13 : SslProtocols.None);
}
