using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using Granary.Replication.Engines;
using Granary.Security.Trust;
using Granary.Settings;

namespace Granary.Security.Tls;

/// <summary>
/// A member's certificates, its verification of other members, and the TLS of Raft's connections. Certificates are reloaded on a new
/// connection if their files have changed.
/// </summary>
internal sealed partial class PeerTls : IPeerSecurity
{
    private readonly PeerTlsOptions _options;
    private readonly ILogger _logger;
    private readonly RejectionLog _rejections;
    private readonly Lock _gate = new();
    private string _stamp = "";
    private Material _material;

    /// <param name="autoDirectory">The directory for a self-signed certificate.</param>
    /// <exception cref="SettingsException">The files cannot be used.</exception>
    public PeerTls(ServerOptions options, string autoDirectory, ILogger<PeerTls> logger)
    {
        _options = options.PeerTls;
        _logger = logger;
        _rejections = new RejectionLog(logger);
        if (_options.AutoTls && !_options.HasCertificate)
        {
            var made = AutoCertificate.Use(options.Tls, autoDirectory, options.ListenPeerUrls);
            _options = _options with { CertificateFile = made.CertificateFile, KeyFile = made.KeyFile };
        }

        _material = Read();
    }

    /// <summary>Whether the members' certificates are self-signed, so that no CA can verify them.</summary>
    public bool IsSelfSigned => _options.AutoTls && _options.TrustedCaFile is null;

    public bool NeedsHttpsUrl => _options.Secret is null;

    public bool RequiresClientCertificate => _options.RequiresClientCertificate;

    public bool VerifiesPeers => RequiresClientCertificate && !IsSelfSigned;

    public SslStreamCertificateContext ServerCertificate => Current().Server;

    public SslStreamCertificateContext ClientCertificate => Current().Client;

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
                    _ => errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch)
                        ? $"it is not valid for {host}: add that name to it, or set --peer-cert-allowed-hostname" : null),
            },
            cancellationToken);
        return stream;
    }

    /// <summary>Verifies another member's certificate, and logs a rejection.</summary>
    /// <param name="nameError">Checks the names in a certificate that a CA has signed.</param>
    /// <param name="selfSignedError">Checks a self-signed certificate. Without it, any is accepted.</param>
    public bool Accepts(
        IPEndPoint? remote, X509Certificate2? certificate, X509Chain? sent, Func<X509Certificate2, string?> nameError,
        Func<X509Certificate2, string?>? selfSignedError = null)
    {
        var attempt = new HandshakeAttempt(remote);
        var error = certificate is null ? "the member sent no certificate"
            : _options.Secret is { } secret ? secret.Error(certificate)
            : IsSelfSigned ? selfSignedError?.Invoke(certificate)
            : Error(certificate, sent) ?? (_options.AllowedHostnames is not { Count: > 0 } allowed ? nameError(certificate)
                : ClientCertificates.IsForOneOf(certificate, allowed) ? null
                : $"it is valid for none of {string.Join(", ", allowed)}");
        if (!attempt.Accepts(certificate, error))
        {
            _rejections.Write(attempt);
        }

        return error is null;
    }

    private string? Error(X509Certificate2 certificate, X509Chain? sent)
    {
        var material = Current();
        using var built = new X509Chain { ChainPolicy = ChainTrust.Policy(material.Authorities) };
        built.ChainPolicy.ExtraStore.AddRange(sent?.ChainPolicy.ExtraStore ?? []);
        built.Build(certificate);
        var (chain, error) = ChainTrust.Verify(certificate, built, material.Authorities);
        return error ?? material.Revoked.Error(chain)
            ?? (_options.AllowedCommonNames is { Count: > 0 } names && !names.Contains(DistinguishedNames.CommonName(certificate))
                ? $"its common name is none of {string.Join(", ", names)}"
                : null);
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
        _options.CertificateFile, _options.KeyFile, _options.ClientCertificateFile, _options.ClientKeyFile, _options.TrustedCaFile,
        _options.CrlFile);

    private Material Read()
    {
        _stamp = Stamp();
        if (_options.Secret is { } secret)
        {
            var own = SslStreamCertificateContext.Create(secret.Certificate, additionalCertificates: null, offline: true);
            return new Material(own, own, secret.Authorities, RevocationList.Empty);
        }

        var server = CertificateFiles.ReadWithChain(_options.CertificateFile!, "peer-cert-file", _options.KeyFile!, "peer-key-file");
        return new Material(
            server,
            _options.ClientCertificateFile is { } file
                ? CertificateFiles.ReadWithChain(file, "peer-client-cert-file", _options.ClientKeyFile!, "peer-client-key-file") : server,
            _options.TrustedCaFile is { } authorities ? CertificateFiles.ReadAll(authorities, "peer-trusted-ca-file") : null,
            CertificateFiles.ReadRevoked(_options.CrlFile, "peer-crl-file"));
    }

    private sealed record Material(
        SslStreamCertificateContext Server, SslStreamCertificateContext Client, X509Certificate2Collection? Authorities,
        RevocationList Revoked);

    private static partial class Log
    {
        [LoggerMessage(2, LogLevel.Error, "Cannot load the changed peer certificates; keeping the previous ones: {Reason}")]
        public static partial void CannotBeUsed(ILogger logger, string reason);
    }
}
