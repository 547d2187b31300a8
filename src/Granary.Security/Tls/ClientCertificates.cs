using System.Security.Cryptography.X509Certificates;
using Granary.Security.Trust;
using Granary.Settings;

namespace Granary.Security.Tls;

/// <summary>Validates client certificates as Go's crypto/tls does, and then checks the allowed host names and the revocation list.</summary>
/// <param name="intermediates">Null if no session is resumed.</param>
internal sealed class ClientCertificates(TlsOptions options, CertificateFiles files, IntermediateCache? intermediates)
{
    private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";

    /// <summary>The policy with which the handshake builds a chain.</summary>
    public X509ChainPolicy Policy { get; } = ChainTrust.Policy(files.Authorities);

    /// <summary>Whether a certificate is valid for one of these hosts.</summary>
    public static bool IsForOneOf(X509Certificate2 certificate, IEnumerable<string> hosts) =>
        hosts.Any(host => Uri.CheckHostName(host) != UriHostNameType.Unknown && certificate.MatchesHostname(host, allowWildcards: true, allowCommonName: false));

    /// <summary>Returns why a client is rejected, or null.</summary>
    /// <param name="certificate">The client's certificate, if it sent one.</param>
    /// <param name="built">The chain that the handshake built with <see cref="Policy"/>.</param>
    /// <param name="verified">The chain from the certificate to the trusted CA; empty if the client is rejected.</param>
    public string? Error(X509Certificate2? certificate, X509Chain? built, out X509Certificate2[] verified)
    {
        verified = [];
        if (certificate is null || built is null)
        {
            return "the client sent no certificate";
        }

        var (chain, error) = ChainTrust.Verify(certificate, built, files.Authorities, intermediates?.Of(certificate));
        error ??= chain.All(static link => ChainTrust.AllowsUsage(link, ClientAuthentication))
            ? null
            : "the extended key usage of the certificate or of its CA does not allow clientAuth";
        error ??= options.ClientCertAllowedHostnames is { Count: > 0 } hosts && !IsForOneOf(certificate, hosts)
            ? $"it is valid for none of {string.Join(", ", hosts)}"
            : null;
        error ??= files.Revoked.Error(chain);
        if (error is null)
        {
            intermediates?.Add(chain);
            verified = chain;
        }

        return error;
    }
}
