using System.Net;

namespace Granary.Settings;

/// <summary>Turns TLS on for the ports that the cluster's secret secures, whichever scheme their URLs have.</summary>
internal static class SecretSettings
{
    private const string Plain = "http://";

    /// <exception cref="SettingsException">Another setting conflicts with the secret.</exception>
    public static ServerOptions Apply(ServerOptions options)
    {
        if (options.Secret is not { } secret)
        {
            return options;
        }

        if (options.PeerTls != new PeerTlsOptions())
        {
            throw new SettingsException(
                "the secret replaces the peer TLS settings, such as --peer-auto-tls and --peer-cert-file: remove them");
        }

        if (options.ListenOrleansUrl is not null)
        {
            throw new SettingsException($"{GatewayChecks.Flag} needs --peer-cert-file and --peer-trusted-ca-file in place of the secret");
        }

        // A peer URL identifies its member in the stored cluster state, so its text stays.
        options = options with
        {
            PeerTls = new PeerTlsOptions { Secret = secret },
            ListenPeerUrls = [.. options.ListenPeerUrls.Select(static url => url with { IsSecure = true })],
        };
        return options.Tls.HasCertificate ? options : SecureClientPorts(options, secret);
    }

    private static ServerOptions SecureClientPorts(ServerOptions options, ClusterSecret secret)
    {
        if (options.Tls is not { AutoTls: false, ClientCertAuth: false, TrustedCaFile: null, ClientCrlFile: null })
        {
            throw new SettingsException(
                "the secret replaces --auto-tls, --client-cert-auth, --trusted-ca-file and --client-crl-file: remove them, " +
                "or give the client port a certificate of its own with --cert-file and --key-file");
        }

        string[] hosts =
        [
            Dns.GetHostName(),
            .. options.AllListenUrls.Select(static url => url.EndPoint?.Address.ToString()).OfType<string>(),
            .. options.AdvertiseClientUrls.Select(static url => Uri.TryCreate(url, UriKind.Absolute, out var parsed) ? parsed.IdnHost : ""),
            .. options.ExtraHostNames,
            .. options.HostWhitelist,
        ];
        return options with
        {
            Tls = options.Tls with { Secret = secret, Hosts = hosts },
            ListenClientUrls = [.. options.ListenClientUrls.Select(Secured)],
            ListenClientHttpUrls = [.. options.ListenClientHttpUrls.Select(Secured)],
            AdvertiseClientUrls = [.. options.AdvertiseClientUrls.Select(WithTls)],
        };
    }

    // Only its owner can open a socket file.
    private static ListenUrl Secured(ListenUrl url) => url.EndPoint is null ? url : url with { Text = WithTls(url.Text), IsSecure = true };

    private static string WithTls(string url) =>
        url.StartsWith(Plain, StringComparison.OrdinalIgnoreCase) ? $"https://{url[Plain.Length..]}" : url;
}
