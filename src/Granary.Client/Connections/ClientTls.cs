using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Microsoft.Extensions.Logging;

namespace Granary.Client.Connections;

/// <summary>The content of the certificate files at one time. A file is null if the options do not use it.</summary>
internal sealed record ClientCertificates(PemFile? Authorities, PemFile? Client);

/// <summary>Builds the TLS settings of connections, from the options and the current content of their files.</summary>
internal sealed class ClientTls
{
    private readonly Lock _gate = new();
    private readonly ILogger _logger;
    private readonly SslClientAuthenticationOptions? _complete;
    private readonly X509Certificate2? _fixedCertificate;
    private readonly X509Certificate2Collection _fixedAuthorities;
    private ClientCertificates _current;
    private string? _lastError;

    public ClientTls(GranaryClientOptions options, ILogger logger)
    {
        _logger = logger;
        var secret = ClientSettings.SecretOf(options.EffectiveSecret, file: null, prefix: "");
        _complete = secret is null ? options.Tls : OptionsOf(secret);
        _fixedCertificate = options.ClientCertificate;
        _fixedAuthorities = new X509Certificate2Collection(options.TrustedAuthorities);

        // The application may have replaced what a connection string has loaded. That file then no longer applies.
        var client = ReferenceEquals(options.CertificateFile?.Certificates[0], _fixedCertificate) ? options.CertificateFile : null;
        var authorities = options.CaFile?.Certificates.All(_fixedAuthorities.Contains) is true ? options.CaFile : null;
        _fixedAuthorities.RemoveRange(authorities?.Certificates ?? []);
        _current = new ClientCertificates(authorities, client);
    }

    /// <summary>Returns the settings with which both sides prove a cluster's secret. The server's host name does not matter.</summary>
    public static SslClientAuthenticationOptions OptionsOf(ClusterSecret secret) => new()
    {
        ClientCertificateContext = SslStreamCertificateContext.Create(secret.Certificate, additionalCertificates: null, offline: true),
        CertificateChainPolicy = ChainTrust.Policy(secret.Authorities),
        RemoteCertificateValidationCallback = (_, server, _, _) =>
            secret.Error(server) is { } error ? throw new AuthenticationException($"The server is rejected: {error}.") : true,
    };

    /// <summary>Reads the files. It returns the same instance while they are unchanged, or unusable as during a renewal.</summary>
    public ClientCertificates Current()
    {
        lock (_gate)
        {
            var read = new ClientCertificates(ReadAgain(_current.Authorities), ReadAgain(_current.Client));
            _current = read == _current ? _current : read;
            return _current;
        }
    }

    public SslClientAuthenticationOptions OptionsWith(ClientCertificates files)
    {
        if (_complete is not null)
        {
            return _complete;
        }

        var tls = new SslClientAuthenticationOptions();
        if (files.Client?.Certificates is { } chain)
        {
            tls.ClientCertificateContext = SslStreamCertificateContext.Create(chain[0], [.. chain.Skip(1)], offline: true);
        }
        else if (_fixedCertificate is { } certificate)
        {
            tls.LocalCertificateSelectionCallback = (_, _, _, _, _) => certificate;
        }

        X509Certificate2Collection trusted = [.. _fixedAuthorities, .. files.Authorities?.Certificates ?? []];
        var authorities = trusted.Count > 0 ? trusted : null;
        tls.CertificateChainPolicy = authorities is null ? null : ChainTrust.Policy(authorities);
        tls.RemoteCertificateValidationCallback = (_, server, built, errors) => Validate(server, built, errors, authorities);
        return tls;
    }

    // It throws, because .NET reports a result of false without a reason.
    private static bool Validate(X509Certificate? server, X509Chain? built, SslPolicyErrors errors, X509Certificate2Collection? authorities)
    {
        if (errors == SslPolicyErrors.None || (authorities is not null && ChainTrust.AcceptsServer(server, built, errors, authorities)))
        {
            return true;
        }

        if (errors.HasFlag(SslPolicyErrors.RemoteCertificateNameMismatch))
        {
            throw new AuthenticationException("The server's certificate is not valid for the endpoint's host. Check Endpoints.");
        }

        var reason = server is X509Certificate2 leaf && built is not null ? ChainTrust.Verify(leaf, built, authorities).Error : null;
        throw new AuthenticationException(
            $"The server's certificate is rejected: {reason ?? "it is not valid for a server"}. Check CaFile or TrustedAuthorities.");
    }

    private PemFile? ReadAgain(PemFile? file)
    {
        try
        {
            return file?.ReadAgain();
        }
        catch (ArgumentException exception)
        {
            if (_lastError != exception.Message)
            {
                _lastError = exception.Message;
                _logger.CertificatesUnreadable(_lastError);
            }

            return file;
        }
    }
}
