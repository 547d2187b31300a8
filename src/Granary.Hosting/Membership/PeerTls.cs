using System.Net;
using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Client.Connections;
using Granary.Grains.Replication;
using Granary.Hosting.Configuration;
using Granary.Hosting.Tls;
using Granary.Replication.Engines;
using Granary.Replication.Raft.Startup;
using Microsoft.AspNetCore.Connections;
using Orleans.Configuration;
using Orleans.Connections.Security;
using SiloTlsOptions = Orleans.Connections.Security.TlsOptions;

namespace Granary.Hosting.Membership;

/// <summary>
/// Secures the connections of silos, of Orleans clients and of Raft, either with certificates from a CA or with self-signed ones, which the members publish if the engine has a
/// registry for them. Certificates are reloaded on a new connection if their files have changed.
/// </summary>
internal sealed partial class PeerTls : IPeerSecurity
{
    private readonly PeerTlsOptions _options;
    private readonly ILogger _logger;
    private readonly RejectionLog _rejections;
    private readonly Lock _gate = new();
    private string _stamp = "";
    private Material _material;
    private volatile IReadOnlySet<string> _known = new HashSet<string>();
    private volatile IReadOnlyList<RegisteredMember> _members = [];

    private PeerTls(ServerOptions options, ILogger<PeerTls> logger)
    {
        _options = options.PeerTls;
        _logger = logger;
        _rejections = new RejectionLog(logger);
        if (_options.AutoTls && !_options.HasCertificate)
        {
            var made = AutoCertificate.Use(
                options.Tls, Data.DataDirectory.PeerCertificatesIn(options.EffectiveDataDirectory), options.ListenPeerUrls);
            _options = _options with { CertificateFile = made.CertificateFile, KeyFile = made.KeyFile };
        }

        _material = Read();
    }

    /// <summary>The engine, once it has started. Raft makes connections before that.</summary>
    public IClusterEngine? Engine { get; set; }

    /// <summary>Returns null if the peer URLs do not use TLS. The data directory must be open.</summary>
    /// <exception cref="SettingsException">The files cannot be used.</exception>
    public static PeerTls? Of(ServerOptions options, ILoggerFactory loggers) => options.ListenPeerUrls[0].IsSecure ? new PeerTls(options, loggers.CreateLogger<PeerTls>()) : null;

    /// <summary>Requires of Orleans clients the certificates that members need. It has no effect if the gateway does not use TLS.</summary>
    /// <exception cref="SettingsException">The files cannot be used.</exception>
    public static void SecureGateway(IServiceCollection services, ServerOptions options, ILoggerFactory loggers)
    {
        if (options.ListenOrleansUrl is { IsSecure: true })
        {
            var tls = new PeerTls(options, loggers.CreateLogger<PeerTls>());
            services.Configure<SiloConnectionOptions>(silo =>
                silo.ConfigureGatewayInboundConnection(builder => PerConnection(builder, (inner, remote) => inner.UseServerTls(tls.Inbound(remote, isMember: false)))));
        }
    }

    public async Task<Stream> Accept(Stream connection, IPEndPoint remote, CancellationToken cancellationToken)
    {
        var stream = new SslStream(connection);
        await stream.AuthenticateAsServerAsync(
            new SslServerAuthenticationOptions
            {
                ServerCertificateContext = Current().Server,
                AllowTlsResume = false,
                ClientCertificateRequired = _options.RequiresClientCertificate,
                RemoteCertificateValidationCallback = (_, certificate, sent, _) =>
                    !_options.RequiresClientCertificate || Accepts(remote, certificate as X509Certificate2, sent, static _ => null),
            },
            cancellationToken);
        return stream;
    }

    public async Task<Stream> Connect(Stream connection, IPEndPoint remote, string host, CancellationToken cancellationToken)
    {
        var stream = new SslStream(connection);
        await stream.AuthenticateAsClientAsync(
            new SslClientAuthenticationOptions
            {
                TargetHost = host,
                ClientCertificateContext = Current().Client,
                RemoteCertificateValidationCallback = (_, certificate, sent, errors) => Accepts(
                    remote,
                    certificate as X509Certificate2,
                    sent,
                    _ => errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) ? $"it is not valid for {host}: add that name to it, or set --peer-cert-allowed-hostname" : null),
            },
            cancellationToken);
        return stream;
    }

    /// <summary>Publishes this member's certificate if it is self-signed, so that the other members accept it.</summary>
    public async Task RegisterCertificate(string name, CancellationToken cancellationToken)
    {
        if (IsSelfSigned && Engine?.Certificates is { } registry)
        {
            await Engine.WhenAvailable(
                async () =>
                {
                    await registry.RegisterCertificate(name, Thumbprint(_material.Server.TargetCertificate));
                    return true;
                },
                _logger,
                cancellationToken);
        }
    }

    /// <summary>Secures all connections between silos. The library's options are created per connection, because validation depends on the remote address.</summary>
    public void Secure(SiloConnectionOptions silos)
    {
        silos.ConfigureSiloInboundConnection(builder => PerConnection(builder, (inner, remote) => inner.UseServerTls(Inbound(remote, isMember: true))));
        silos.ConfigureSiloOutboundConnection(builder => PerConnection(builder, (inner, remote) => inner.UseClientTls(Outbound(remote))));
    }

    private static void PerConnection(IConnectionBuilder builder, Action<IConnectionBuilder, IPEndPoint?> secure) => builder.Use(next => connection =>
    {
        var inner = new ConnectionBuilder(builder.ApplicationServices);
        secure(inner, connection.RemoteEndPoint as IPEndPoint);
        return inner.Use(_ => next).Build()(connection);
    });

    private SiloTlsOptions Inbound(IPEndPoint? remote, bool isMember)
    {
        // The library requires a certificate in its options, but would send it without its chain.
        var certificate = Current().Server;
        var options = Validating(remote, isOutbound: false, isMember, certificate);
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
        var certificate = Current().Client;
        var options = Validating(remote, isOutbound: true, isMember: true, certificate);
        options.OnAuthenticateAsClient = (_, client) =>
        {
            client.TargetHost = remote?.Address.ToString() ?? "";
            client.LocalCertificateSelectionCallback = null;
            client.ClientCertificates = null;
            ((SslClientAuthenticationOptions)client.SslClientAuthenticationOptions).ClientCertificateContext = certificate;
        };
        return options;
    }

    private SiloTlsOptions Validating(IPEndPoint? remote, bool isOutbound, bool isMember, SslStreamCertificateContext own)
    {
        var mode = isOutbound || _options.RequiresClientCertificate ? RemoteCertificateMode.RequireCertificate : RemoteCertificateMode.NoCertificate;
        return new SiloTlsOptions
        {
            LocalCertificate = own.TargetCertificate,
            RemoteCertificateMode = mode,
            ClientCertificateMode = mode,
            RemoteCertificateValidation = (certificate, sent, errors) =>
                Accepts(remote, certificate, sent, named => AddressObjection(named, isMember && errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch) ? remote : null)),
        };
    }

    private bool Accepts(IPEndPoint? remote, X509Certificate2? certificate, X509Chain? sent, Func<X509Certificate2, string?> nameObjection)
    {
        var attempt = new HandshakeAttempt(remote);
        var objection = certificate is null ? "the member sent no certificate"
            : IsSelfSigned ? ObjectionByRegistry(certificate)
            : Objection(certificate, sent) ?? (_options.AllowedHostnames is not { Count: > 0 } allowed ? nameObjection(certificate)
                : ClientCertificates.IsForOneOf(certificate, allowed) ? null
                : $"it is valid for none of {string.Join(", ", allowed)}");
        if (!attempt.Accepts(certificate, objection))
        {
            _rejections.Write(attempt);
        }

        return objection is null;
    }

    // The certificates are self-signed, so there is no CA to verify them.
    private bool IsSelfSigned => _options.AutoTls && _options.TrustedCaFile is null;

    private string? ObjectionByRegistry(X509Certificate2 certificate)
    {
        var thumbprint = Thumbprint(certificate);
        return Engine?.Certificates is not { } registry || _known.Contains(thumbprint) ? null
            : Reload(async () => _known = await registry.ListCertificates().ConfigureAwait(false))
                ?? (_known.Contains(thumbprint) ? null : "no member has registered this self-signed certificate");
    }

    private string? Objection(X509Certificate2 certificate, X509Chain? sent)
    {
        var material = Current();
        using var built = new X509Chain { ChainPolicy = ChainTrust.Policy(material.Authorities) };
        built.ChainPolicy.ExtraStore.AddRange(sent?.ChainPolicy.ExtraStore ?? []);
        built.Build(certificate);
        var (chain, objection) = ChainTrust.Verify(certificate, built, material.Authorities);
        return objection ?? material.Revoked.Objection(chain)
            ?? (_options.AllowedCommonNames is { Count: > 0 } names && !names.Contains(DistinguishedNames.CommonName(certificate))
                ? $"its common name is none of {string.Join(", ", names)}"
                : null);
    }

    /// <summary>Orleans connects to IP addresses, so a certificate that does not name the address is compared with the peer URLs of the member there.</summary>
    /// <param name="certificate">The other member's certificate.</param>
    /// <param name="unnamed">The endpoint that was connected to, if the certificate does not name its address.</param>
    private string? AddressObjection(X509Certificate2 certificate, IPEndPoint? unnamed)
    {
        return unnamed is null || NamesPeerUrl() ? null
            : Reload(async () => _members = await Engine!.Members.List().ConfigureAwait(false))
                ?? (NamesPeerUrl() ? null : $"it is valid neither for {unnamed.Address} nor for the host of that member's peer URL: add either to it, or set --peer-cert-allowed-hostname");

        bool NamesPeerUrl() => ClientCertificates.IsForOneOf(
            certificate,
            _members.Where(member => MemberDirectory.IsAt(member, unnamed)).SelectMany(static member => member.PeerUrls)
                .Select(static url => Uri.TryCreate(url, UriKind.Absolute, out var parsed) ? parsed.IdnHost : ""));
    }

    /// <summary>Reads from the member registry; returns an objection if it is unavailable. It blocks, because certificate validation is synchronous.</summary>
    private static string? Reload(Func<Task> read)
    {
        try
        {
            read().GetAwaiter().GetResult();
            return null;
        }
        catch (Exception exception) when (exception is EngineUnavailableException or EngineFailedException)
        {
            return $"the certificate cannot be checked against the member registry: {exception.Message}";
        }
    }

    private Material Current()
    {
        lock (_gate)
        {
            try
            {
                return _material = Stamp() == _stamp ? _material : Read();
            }
            catch (SettingsException exception)
            {
                Log.CannotBeUsed(_logger, exception.Message);
                return _material;
            }
        }
    }

    private string Stamp() => FileStamps.Of(
        _options.CertificateFile, _options.KeyFile, _options.ClientCertificateFile, _options.ClientKeyFile, _options.TrustedCaFile, _options.CrlFile);

    private Material Read()
    {
        _stamp = Stamp();
        var server = CertificateFiles.ReadWithChain(_options.CertificateFile!, "peer-cert-file", _options.KeyFile!, "peer-key-file");
        return new Material(
            server,
            _options.ClientCertificateFile is { } file ? CertificateFiles.ReadWithChain(file, "peer-client-cert-file", _options.ClientKeyFile!, "peer-client-key-file") : server,
            _options.TrustedCaFile is { } authorities ? CertificateFiles.ReadAll(authorities, "peer-trusted-ca-file") : null,
            CertificateFiles.ReadRevoked(_options.CrlFile, "peer-crl-file"));
    }

    private static string Thumbprint(X509Certificate2 certificate) => certificate.GetCertHashString(HashAlgorithmName.SHA256);

    private sealed record Material(
        SslStreamCertificateContext Server, SslStreamCertificateContext Client, X509Certificate2Collection? Authorities, RevocationList Revoked);

    private static partial class Log
    {
        [LoggerMessage(2, LogLevel.Error, "Cannot load the changed peer certificates; keeping the previous ones: {Reason}")]
        public static partial void CannotBeUsed(ILogger logger, string reason);
    }
}
