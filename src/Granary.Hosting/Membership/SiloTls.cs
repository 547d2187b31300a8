using System.Net;
using System.Net.Security;
using Granary.Hosting.Data;
using Granary.Security.Tls;
using Granary.Settings;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;
using Orleans.Connections.Security;
using SiloTlsOptions = Orleans.Connections.Security.TlsOptions;

namespace Granary.Hosting.Membership;

/// <summary>Secures Orleans' connections with the peer certificates.</summary>
/// <param name="peers">The cluster's members; null for Orleans clients, which are not registered.</param>
internal sealed class SiloTls(PeerTls tls, RegisteredPeers? peers)
{
    /// <summary>Loads the certificates for one of a server's URLs; null if it does not use TLS. The data directory must be open.</summary>
    /// <exception cref="SettingsException">The files cannot be used.</exception>
    public static PeerTls? Load(ListenUrl? url, ServerOptions options, ILoggerFactory loggers) => url is { IsSecure: true }
        ? new PeerTls(options, DataDirectory.PeerCertificatesIn(options.EffectiveDataDirectory), loggers.CreateLogger<PeerTls>())
        : null;

    /// <summary>Requires of Orleans clients the certificates that members need.</summary>
    public void SecureGateway(SiloConnectionOptions silo) =>
        silo.ConfigureGatewayInboundConnection(builder => PerConnection(builder, (inner, remote) => inner.UseServerTls(Inbound(remote))));

    /// <summary>
    /// Secures all connections between silos. The library's options are created per connection, because validation depends on the remote
    /// address.
    /// </summary>
    public void Secure(SiloConnectionOptions silos)
    {
        silos.ConfigureSiloInboundConnection(builder => PerConnection(builder, (inner, remote) => inner.UseServerTls(Inbound(remote))));
        silos.ConfigureSiloOutboundConnection(builder => PerConnection(builder, (inner, remote) => inner.UseClientTls(Outbound(remote))));
    }

    /// <summary>Adds middleware that is built for each connection.</summary>
    public static void PerConnection(IConnectionBuilder builder, Action<IConnectionBuilder, IPEndPoint?> secure) =>
        builder.Use(next => connection =>
        {
            var inner = new ConnectionBuilder(builder.ApplicationServices);
            secure(inner, connection.RemoteEndPoint as IPEndPoint);
            return inner.Use(_ => next).Build()(connection);
        });

    private SiloTlsOptions Inbound(IPEndPoint? remote)
    {
        // The library requires a certificate in its options, but would send it without its chain.
        var certificate = tls.ServerCertificate;
        var options = Validating(remote, isOutbound: false, certificate);
        options.OnAuthenticateAsServer = (_, server) =>
        {
            server.ServerCertificateSelectionCallback = null;
            server.ServerCertificate = null;
            var ssl = (SslServerAuthenticationOptions)server.SslServerAuthenticationOptions;

            // A resumed session has no intermediate certificates, and members connect rarely.
            (ssl.ServerCertificateContext, ssl.AllowTlsResume) = (certificate, false);
        };
        return options;
    }

    private SiloTlsOptions Outbound(IPEndPoint? remote)
    {
        var certificate = tls.ClientCertificate;
        var options = Validating(remote, isOutbound: true, certificate);
        options.OnAuthenticateAsClient = (_, client) =>
        {
            client.TargetHost = remote?.Address.ToString() ?? "";
            client.LocalCertificateSelectionCallback = null;
            client.ClientCertificates = null;
            ((SslClientAuthenticationOptions)client.SslClientAuthenticationOptions).ClientCertificateContext = certificate;
        };
        return options;
    }

    private SiloTlsOptions Validating(IPEndPoint? remote, bool isOutbound, SslStreamCertificateContext own)
    {
        var mode = isOutbound || tls.RequiresClientCertificate
            ? RemoteCertificateMode.RequireCertificate
            : RemoteCertificateMode.NoCertificate;
        return new SiloTlsOptions
        {
            LocalCertificate = own.TargetCertificate,
            RemoteCertificateMode = mode,
            ClientCertificateMode = mode,
            RemoteCertificateValidation = (certificate, sent, errors) =>
            {
                var unnamed = errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) ? remote : null;
                return tls.Accepts(
                    remote, certificate, sent, named => peers?.AddressError(named, unnamed), signed => peers?.SelfSignedError(signed));
            },
        };
    }
}
