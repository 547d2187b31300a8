using System.Net;

namespace Granary.Settings;

/// <summary>Checks the settings of the gateway for Orleans clients.</summary>
internal static class GatewayChecks
{
    public const string Flag = "--listen-orleans-url";
    private const string TlsRemedy = "Listen on https://, and set --peer-cert-file, --peer-key-file and --peer-trusted-ca-file";

    /// <summary>Checks the gateway's settings, and returns warnings about them.</summary>
    /// <exception cref="SettingsException">The settings cannot be used.</exception>
    public static string[] Check(ServerOptions options)
    {
        if (options.ListenOrleansUrl is not { } url)
        {
            return [];
        }

        if (url.EndPoint is not { Port: > 0 } listen)
        {
            throw new SettingsException($"{Flag}: specify an address and a port other than 0, such as http://127.0.0.1:30000");
        }

        if (options.Raft.IsWitness)
        {
            throw new SettingsException($"{Flag}: a witness has no silo, and serves no clients");
        }

        var tls = options.PeerTls;
        if (!url.IsSecure)
        {
            var reach = IPAddress.IsLoopback(listen.Address) ? "any process on this machine" : "any process that reaches it";
            return options.ListenPeerUrls.Any(static peer => peer.IsSecure) || tls.HasCertificate || tls.RequiresClientCertificate
                ? throw new SettingsException(
                    $"{Flag}={url} would bypass the peer TLS settings, because an Orleans client has the access of a member: " +
                    "listen on https://")
                : [$"{Flag}={url} does not use TLS: {reach} has full access, and is refused once authentication is enabled. {TlsRemedy}"];
        }

        return tls is { CertificateFile: not null, KeyFile: not null, TrustedCaFile: not null }
            && (tls.ClientCertificateFile is null) == (tls.ClientKeyFile is null) ? []
            : throw new SettingsException(
                $"{Flag}={url} needs --peer-cert-file, --peer-key-file and --peer-trusted-ca-file, " +
                "to verify the certificates of Orleans clients");
    }
}
