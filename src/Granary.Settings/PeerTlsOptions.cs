namespace Granary.Settings;

/// <summary>The TLS settings for connections between members; unused if the peer URL is http:// and there is no secret.</summary>
internal sealed record PeerTlsOptions
{
    /// <summary>PEM file of this member's certificate.</summary>
    public string? CertificateFile { get; init; }

    /// <summary>PEM file of its key.</summary>
    public string? KeyFile { get; init; }

    /// <summary>PEM file of the certificate for outgoing connections; null to use the one above.</summary>
    public string? ClientCertificateFile { get; init; }

    /// <summary>PEM file of that certificate's key.</summary>
    public string? ClientKeyFile { get; init; }

    /// <summary>PEM file of the CAs that sign members' certificates; null to use the system's.</summary>
    public string? TrustedCaFile { get; init; }

    /// <summary>Whether a member that connects must present a certificate.</summary>
    public bool ClientCertAuth { get; init; }

    /// <summary>The certificate revocation list, as a PEM or DER file.</summary>
    public string? CrlFile { get; init; }

    /// <summary>The common names that members' certificates may have; empty for any.</summary>
    public IReadOnlyList<string> AllowedCommonNames { get; init; } = [];

    /// <summary>
    /// The host names of which a member's certificate must match one; empty to match the address that is connected to.
    /// </summary>
    public IReadOnlyList<string> AllowedHostnames { get; init; } = [];

    /// <summary>Whether each member generates a self-signed certificate. The others verify it only if they share a database.</summary>
    public bool AutoTls { get; init; }

    /// <summary>The secret that replaces all other settings.</summary>
    public ClusterSecret? Secret { get; init; }

    public bool HasCertificate => CertificateFile is not null || KeyFile is not null || Secret is not null;

    public bool RequiresClientCertificate => AutoTls || ClientCertAuth || TrustedCaFile is not null || Secret is not null;
}
