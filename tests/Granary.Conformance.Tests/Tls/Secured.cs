using System.Net.Security;
using System.Security.Cryptography.X509Certificates;

namespace Granary.Conformance.Tests.Tls;

/// <summary>Starts servers with certificates, and configures clients to trust them and present their own.</summary>
internal static class Secured
{
    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <param name="product">The product to start.</param>
    /// <param name="authority">The CA that issues the server's certificate.</param>
    /// <param name="flags">Additional flags.</param>
    /// <param name="shown">A certificate for the server to present instead.</param>
    /// <param name="also">An additional listen URL.</param>
    public static async Task<(Server Server, string Address)> Start(
        Product product, Authority authority, string[] flags, (string CertificateFile, string KeyFile)? shown = null, string? also = null)
    {
        var (certificate, key) = shown ?? authority.Issue("server");
        var address = $"https://127.0.0.1:{LoopbackPorts.Take()}";
        var server = await Server.Start(
            product,
            Cancellation,
            [
                "--listen-client-urls", also is null ? address : $"{address},{also}", "--advertise-client-urls", address,
                "--cert-file", certificate, "--key-file", key, .. flags,
            ]);
        return (server, address);
    }

    public static SslClientAuthenticationOptions Client(Authority authority, (string CertificateFile, string KeyFile)? client)
    {
        var tls = new SslClientAuthenticationOptions { CertificateChainPolicy = Trust(authority.CertificateFile) };
        if (client is { } shown)
        {
            var certificate = X509Certificate2.CreateFromPemFile(shown.CertificateFile, shown.KeyFile);
            var chain = new X509Certificate2Collection();
            chain.ImportFromPemFile(shown.CertificateFile);
            chain.RemoveAt(0);
            tls.ClientCertificateContext = SslStreamCertificateContext.Create(certificate, chain, offline: true);
        }

        return tls;
    }

    /// <summary>Requests /version with OpenSSL's client, and returns all that it prints.</summary>
    public static async Task<string> RequestWithOpenSsl(string address, string[] options) => (await Tool.End(
        Tool.Start(Needs.Use(Need.OpenSsl), ["s_client", "-ign_eof", "-connect", new Uri(address).Authority, .. options]),
        Cancellation,
        "GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")).All;

    public static X509ChainPolicy Trust(string file)
    {
        var policy = new X509ChainPolicy { TrustMode = X509ChainTrustMode.CustomRootTrust, RevocationMode = X509RevocationMode.NoCheck };
        policy.CustomTrustStore.ImportFromPemFile(file);
        return policy;
    }
}
