using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Granary.Files;
using Granary.Settings;

namespace Granary.Security.Tls;

/// <summary>A self-signed certificate, kept in the data directory for the next start. It encrypts the traffic, but does not authenticate the server.</summary>
internal static class AutoCertificate
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";

    /// <summary>Returns the options with the certificate's files. A certificate is generated unless a valid one exists.</summary>
    /// <param name="options">Without a certificate.</param>
    /// <param name="directory">The directory that holds the files, or will hold them.</param>
    /// <param name="urls">The listen URLs, whose addresses the certificate names.</param>
    /// <exception cref="SettingsException">The files cannot be written.</exception>
    public static TlsOptions Use(TlsOptions options, string directory, IEnumerable<ListenUrl> urls)
    {
        var (certificateFile, keyFile) = (Path.Combine(directory, "cert.pem"), Path.Combine(directory, "key.pem"));
        try
        {
            if (!IsGood(certificateFile))
            {
                Make(certificateFile, keyFile, directory, urls, options.SelfSignedCertValidityYears);
            }
        }
        catch (Exception exception) when (exception is IOException or UnauthorizedAccessException or CryptographicException)
        {
            throw new SettingsException($"--auto-tls: cannot create a certificate in {directory}: {(exception is CryptographicException ? "cert.pem is damaged: delete it" : SystemErrors.OfFile(exception, directory))}");
        }

        return options with { CertificateFile = certificateFile, KeyFile = keyFile };
    }

    private static bool IsGood(string certificateFile)
    {
        if (!File.Exists(certificateFile))
        {
            return false;
        }

        using var certificate = X509CertificateLoader.LoadCertificateFromFile(certificateFile);
        return certificate.NotBefore <= DateTime.Now && certificate.NotAfter > DateTime.Now;
    }

    private static void Make(string certificateFile, string keyFile, string directory, IEnumerable<ListenUrl> urls, int years)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("O=granary", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        foreach (var address in urls.Select(static url => url.EndPoint?.Address).OfType<IPAddress>().Append(IPAddress.Loopback).Distinct())
        {
            names.AddIpAddress(address);
        }

        names.AddDnsName("localhost");
        names.AddDnsName(Dns.GetHostName());
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.DigitalSignature | X509KeyUsageFlags.KeyEncipherment, critical: true));
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ServerAuthentication), new Oid(ClientAuthentication)], critical: false));
        var now = DateTimeOffset.UtcNow;
        using var certificate = request.CreateSelfSigned(now.AddMinutes(-5), now.AddYears(years));
        DurableFiles.CreateDirectory(directory);

        // A crash must not leave the old certificate with the new key.
        File.Delete(certificateFile);
        DurableFiles.Replace(keyFile, Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem()));
        DurableFiles.Replace(certificateFile, Encoding.ASCII.GetBytes(certificate.ExportCertificatePem()));
    }
}
