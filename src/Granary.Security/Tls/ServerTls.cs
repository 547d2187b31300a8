using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Platform;
using Granary.Settings;

namespace Granary.Security.Tls;

/// <summary>
/// Secures connections with the current content of the certificate files. A changed file is reloaded when a client connects, and open connections continue.
/// An unusable file is logged once, and the previous certificates stay in use.
/// </summary>
internal sealed partial class ServerTls
{
    // Checking the files on every handshake would be too expensive.
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private static readonly TlsCipherSuite[] SuitesOfTls13 =
        [TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256];

    private readonly TlsOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly CipherSuitesPolicy? _suites;
    private readonly IntermediateCache _intermediates = new();
    private readonly Lock _looking = new();
    private volatile Material _current;
    private string _stamp;
    private long _lookedAt;

    /// <exception cref="SettingsException">The files cannot be used.</exception>
    public ServerTls(TlsOptions options, TimeProvider time, ILogger<ServerTls> logger)
    {
        _options = options;
        _time = time;
        _logger = logger;
        _suites = options.CipherSuites.Count > 0 ? SystemTls.AllowOnly(options.CipherSuites.Concat(SuitesOfTls13)) : null;
        if (options.CipherSuites.Count > 0 && _suites is null)
        {
            Log.SuitesIgnored(logger);
        }

        Rejections = new RejectionLog(logger);
        _stamp = Stamp();
        _current = Read();
        _lookedAt = time.GetTimestamp();
    }

    public RejectionLog Rejections { get; }

    /// <summary>Returns the options for one handshake, which record in the attempt why a client is rejected.</summary>
    /// <remarks>After a HelloRetryRequest, .NET may ask again, and it then rejects any validation callback but the first.</remarks>
    public SslServerAuthenticationOptions ForHandshake(HandshakeAttempt attempt) => attempt.Options ??= CreateOptions(attempt);

    private SslServerAuthenticationOptions CreateOptions(HandshakeAttempt attempt)
    {
        if (_time.GetElapsedTime(Interlocked.Read(ref _lookedAt)) >= PollInterval && _looking.TryEnter())
        {
            try
            {
                ReloadIfChanged();
            }
            finally
            {
                _looking.Exit();
            }
        }

        var (server, clients) = _current;
        var options = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = server,
            EnabledSslProtocols = _options.Protocols,
            CipherSuitesPolicy = _suites,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            AllowRenegotiation = false,
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
        };
        if (clients is not null)
        {
            options.ClientCertificateRequired = true;
            options.AllowTlsResume = !_intermediates.IsFull;
            options.CertificateChainPolicy = clients.Policy;
            options.RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
                attempt.Accepts(certificate as X509Certificate2, clients.Error(certificate as X509Certificate2, chain));
        }

        return options;
    }

    private void ReloadIfChanged()
    {
        Interlocked.Exchange(ref _lookedAt, _time.GetTimestamp());
        var stamp = Stamp();
        if (stamp == _stamp)
        {
            return;
        }

        _stamp = stamp;
        try
        {
            _current = Read();
            Log.ReadAgain(_logger, _current.Server.TargetCertificate.NotAfter);
        }
        catch (SettingsException exception)
        {
            Log.CannotBeUsed(_logger, exception.Message);
        }
    }

    private string Stamp() => FileStamps.Of(_options.CertificateFile, _options.KeyFile, _options.TrustedCaFile, _options.ClientCrlFile);

    private Material Read()
    {
        var files = CertificateFiles.Read(_options);
        return new Material(files.Server, _options.RequiresClientCertificate ? new ClientCertificates(_options, files, _intermediates) : null);
    }

    private sealed record Material(SslStreamCertificateContext Server, ClientCertificates? Clients);

    private static partial class Log
    {
        [LoggerMessage(1, LogLevel.Information, "Reloaded the certificates; the server certificate is valid until {NotAfter}.")]
        public static partial void ReadAgain(ILogger logger, DateTime notAfter);

        [LoggerMessage(2, LogLevel.Error, "Cannot load the changed certificates; keeping the previous ones: {Reason}")]
        public static partial void CannotBeUsed(ILogger logger, string reason);

        [LoggerMessage(9, LogLevel.Warning, "--cipher-suites has no effect on Windows: restrict them with Disable-TlsCipherSuite.")]
        public static partial void SuitesIgnored(ILogger logger);
    }
}
