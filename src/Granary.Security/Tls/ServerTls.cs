using System.Net.Security;
using System.Runtime.CompilerServices;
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
    /// <param name="ofStore">The CAs that replace the server's. The same object must stand for the same CAs.</param>
    public SslServerAuthenticationOptions ForHandshake(HandshakeAttempt attempt, X509Certificate2Collection? ofStore = null) =>
        attempt.Options ??= CreateOptions(attempt, ofStore);

    /// <summary>Returns the CAs that a handshake would trust now. It is the same object until the files are reloaded.</summary>
    public X509Certificate2Collection? CurrentAuthorities()
    {
        ReloadIfDue();
        return _current.Files.Authorities;
    }

    /// <summary>Whether one of the server's CAs has this <see cref="StoreAuthorities.KeyOf"/>.</summary>
    public bool HasAuthority(string key) => _current.Keys.Contains(key);

    private SslServerAuthenticationOptions CreateOptions(HandshakeAttempt attempt, X509Certificate2Collection? ofStore)
    {
        ReloadIfDue();
        var material = ofStore is null ? _current : MaterialOf(ofStore);
        var (files, clients) = material;
        var options = new SslServerAuthenticationOptions
        {
            ServerCertificateContext = files.Server,
            EnabledSslProtocols = _options.Protocols,
            CipherSuitesPolicy = _suites,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            AllowRenegotiation = false,
            ApplicationProtocols = [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
        };
        if (clients is not null)
        {
            options.ClientCertificateRequired = true;

            // A store's own CA resumes no session. Its holder could fill the cache of intermediates, which all clients share.
            options.AllowTlsResume = ofStore is null && !_intermediates.IsFull;
            options.CertificateChainPolicy = clients.Policy;
            options.RemoteCertificateValidationCallback = (_, certificate, chain, _) =>
            {
                var error = clients.Error(certificate as X509Certificate2, chain, out var verified);
                attempt.StoreAuthority = ofStore is null ? null : verified.LastOrDefault()?.RawData;
                attempt.ChainKeys = [.. verified.Select(StoreAuthorities.KeyOf).Where(key => !material.Keys.Contains(key))];
                var hint = error is null || ofStore is null ? null : " (the store has its own CAs)";
                return attempt.Accepts(certificate as X509Certificate2, error is null ? null : error + hint);
            };
        }

        return options;
    }

    // The allowed host names describe the clients of the server's CAs. The revocation list applies to every issuer that it names.
    private Material MaterialOf(X509Certificate2Collection ofStore)
    {
        var current = _current;
        return current.OfStores.GetValue(ofStore, authorities =>
        {
            var files = current.Files.Trusting(authorities);
            return new Material(files, new ClientCertificates(new TlsOptions(), files, intermediates: null));
        });
    }

    private void ReloadIfDue()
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
            Log.ReadAgain(_logger, _current.Files.Server.TargetCertificate.NotAfter);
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
        return new Material(files, _options.RequiresClientCertificate ? new ClientCertificates(_options, files, _intermediates) : null);
    }

    private sealed record Material(CertificateFiles Files, ClientCertificates? Clients)
    {
        public ConditionalWeakTable<X509Certificate2Collection, Material> OfStores { get; } = [];

        public HashSet<string> Keys { get; } = [.. Files.Authorities?.Select(StoreAuthorities.KeyOf) ?? []];
    }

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
