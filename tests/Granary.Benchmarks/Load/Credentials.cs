using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace Granary.Benchmarks.Load;

/// <summary>The credentials with which a client and a server authenticate each other.</summary>
/// <param name="AuthorityFile">The PEM file of the CA that issued the server's certificate; null without TLS.</param>
/// <param name="Token">The user's token, or null.</param>
internal sealed record Credentials(string? AuthorityFile = null, string? Token = null)
{
    /// <summary>The PEM files of the client's certificate, if the server requires one.</summary>
    public (string CertificateFile, string KeyFile)? Client { get; init; }

    public SslClientAuthenticationOptions Tls()
    {
        if (AuthorityFile is null)
        {
            return new SslClientAuthenticationOptions();
        }

        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.ImportFromPemFile(AuthorityFile);
        return new SslClientAuthenticationOptions
        {
            CertificateChainPolicy = policy,
            ClientCertificates = Client is var (certificate, key) ? [X509Certificate2.CreateFromPemFile(certificate, key)] : null,
        };
    }
}
