using System.Security.Authentication;

namespace Granary.Settings;

/// <summary>Checks that the TLS settings are consistent. Each check throws <see cref="SettingsException"/>.</summary>
internal static class TlsChecks
{
    /// <summary>Checks the TLS settings for clients, and returns warnings about them.</summary>
    public static string[] OfClients(ServerOptions options)
    {
        var tls = options.Tls;
        if (options.AllListenUrls.FirstOrDefault(static url => url.IsSecure) is not { } secure)
        {
            return tls is { RequiresClientCertificate: true, Secret: null }
                ? ["--client-cert-auth and --trusted-ca-file have no effect, because no client URL uses TLS: clients connect without a certificate. Listen on https:// to require one"]
                : [];
        }

        MustBelongTogether(tls.CertificateFile, tls.KeyFile, "");
        if (!tls.HasCertificate && !tls.AutoTls)
        {
            throw new SettingsException($"cannot listen on {secure} without a certificate: set --cert-file and --key-file, or generate one with --auto-tls");
        }

        if (tls.ClientCertAuth && tls.TrustedCaFile is null)
        {
            throw new SettingsException("--client-cert-auth needs --trusted-ca-file, to verify client certificates");
        }

        if (tls.Protocols == SslProtocols.None)
        {
            throw new SettingsException("--tls-max-version is older than --tls-min-version");
        }

        if (tls.CipherSuites.Count > 0 && tls.MinVersion == SslProtocols.Tls13)
        {
            throw new SettingsException("--cipher-suites applies only to TLS 1.2, which --tls-min-version=TLS1.3 disables: remove one of the two");
        }

        return [];
    }

    /// <summary>Checks the TLS settings for peers, and returns warnings about them.</summary>
    public static string[] OfPeers(ServerOptions options)
    {
        var tls = options.PeerTls;
        if (options.ListenPeerUrls.FirstOrDefault(static url => url.IsSecure) is not { } secure)
        {
            return tls.HasCertificate || tls.RequiresClientCertificate
                ? [$"the peer TLS settings have no effect, because {options.ListenPeerUrls[0]} does not use TLS: any process that reaches it has full access. Listen for peers on https://"]
                : [];
        }

        MustBelongTogether(tls.CertificateFile, tls.KeyFile, "peer-");
        MustBelongTogether(tls.ClientCertificateFile, tls.ClientKeyFile, "peer-client-");

        if (tls.ClientCertAuth && tls.TrustedCaFile is null)
        {
            throw new SettingsException("--peer-client-cert-auth needs --peer-trusted-ca-file, to verify members' certificates");
        }

        if (!tls.HasCertificate && !tls.AutoTls)
        {
            throw new SettingsException(
                $"cannot listen on {secure} without a certificate: set --peer-cert-file and --peer-key-file, or generate one with --peer-auto-tls");
        }

        if (options.ListenPeerUrls.Any(static url => !url.IsSecure))
        {
            throw new SettingsException("--listen-peer-urls: either all of the URLs use https://, or none");
        }

        return options.Engine == Engine.Raft && tls is { AutoTls: true, TrustedCaFile: null }
            ? ["--peer-auto-tls encrypts, but does not authenticate: any process that reaches the peer port has full access. Use --peer-trusted-ca-file to restrict it"]
            : [];
    }

    private static void MustBelongTogether(string? certificateFile, string? keyFile, string prefix)
    {
        if ((certificateFile is null) != (keyFile is null))
        {
            throw new SettingsException($"--{prefix}cert-file and --{prefix}key-file must be set together");
        }
    }
}
