using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Granary.TestSupport;

/// <summary>A CA for one test, and the certificates that it issues, as PEM files in a directory.</summary>
public sealed class Authority
{
    private const string ServerAuthentication = "1.3.6.1.5.5.7.3.1";
    private const string ClientAuthentication = "1.3.6.1.5.5.7.3.2";

    // The clocks of a machine and its containers may differ slightly.
    private static readonly DateTimeOffset From = DateTimeOffset.UtcNow.AddDays(-1);
    private static readonly DateTimeOffset Until = DateTimeOffset.UtcNow.AddDays(1);

    private readonly string _directory;
    private readonly X509Certificate2 _certificate;

    /// <param name="directory">The directory for the PEM files.</param>
    /// <param name="name">The CA's common name, which also names its file.</param>
    /// <param name="above">The issuer of the CA's certificate; null for a self-signed one.</param>
    /// <param name="copied">A CA whose serial number this one copies.</param>
    /// <param name="until">The expiry time of a self-signed CA; by default, in one day.</param>
    public Authority(string directory, string name, Authority? above = null, Authority? copied = null, DateTimeOffset? until = null)
    {
        _directory = directory;
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, above is null, above is null ? 2 : 0, true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign | X509KeyUsageFlags.CrlSign, true));
        request.CertificateExtensions.Add(new X509SubjectKeyIdentifierExtension(request.PublicKey, false));
        if (above is null)
        {
            _certificate = request.CreateSelfSigned(From, until ?? Until);
        }
        else
        {
            request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(above._certificate, true, false));
            using var issued = request.Create(
                above._certificate, From, Until, copied?._certificate.SerialNumberBytes.ToArray() ?? RandomNumberGenerator.GetBytes(8));
            _certificate = issued.CopyWithPrivateKey(key);
        }

        CertificateFile = Path.Combine(directory, $"{name}.pem");
        File.WriteAllText(CertificateFile, _certificate.ExportCertificatePem());
    }

    /// <summary>The file that a client or server specifies to trust this CA.</summary>
    public string CertificateFile { get; }

    /// <summary>Issues a server and client certificate for 127.0.0.1, and returns the certificate file and the key file.</summary>
    /// <param name="name">The certificate's common name, which also names its files.</param>
    /// <param name="host">An additional host name that the certificate is valid for.</param>
    /// <param name="isExpired">Whether the certificate has expired.</param>
    /// <param name="isForClients">Whether the certificate is valid for client authentication.</param>
    /// <param name="hasChain">Whether the CA's certificate follows it in the file.</param>
    /// <param name="namesKey">Whether it has an authority key identifier in addition to the issuer's name.</param>
    /// <param name="hasAddress">Whether it is valid for 127.0.0.1.</param>
    /// <param name="until">The expiry time; by default, in one day.</param>
    public (string CertificateFile, string KeyFile) Issue(
        string name, string? host = null, bool isExpired = false, bool isForClients = true, bool hasChain = false, bool namesKey = true,
        bool hasAddress = true, DateTimeOffset? until = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest($"CN={name}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        if (hasAddress)
        {
            names.AddIpAddress(IPAddress.Loopback);
        }

        if (host is not null)
        {
            names.AddDnsName(host);
        }

        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension(
            [new Oid(ServerAuthentication), .. isForClients ? [new Oid(ClientAuthentication)] : Array.Empty<Oid>()], false));
        if (namesKey)
        {
            request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromCertificate(_certificate, true, false));
        }

        using var issued = request.Create(_certificate, From, isExpired ? From.AddHours(1) : until ?? Until, RandomNumberGenerator.GetBytes(8));
        var (certificateFile, keyFile) = (Path.Combine(_directory, $"{name}.pem"), Path.Combine(_directory, $"{name}-key.pem"));
        File.WriteAllText(certificateFile, issued.ExportCertificatePem() + (hasChain ? "\n" + _certificate.ExportCertificatePem() : ""));
        File.WriteAllText(keyFile, key.ExportPkcs8PrivateKeyPem());
        return (certificateFile, keyFile);
    }

    /// <summary>Creates a certificate revocation list, and returns its file.</summary>
    public string Revoke(params string[] certificateFiles)
    {
        var list = new CertificateRevocationListBuilder();
        foreach (var file in certificateFiles)
        {
            using var certificate = X509CertificateLoader.LoadCertificateFromFile(file);
            list.AddEntry(certificate);
        }

        var path = Path.Combine(_directory, "revoked.crl");
        File.WriteAllText(path, PemEncoding.WriteString("X509 CRL", list.Build(_certificate, 1, Until, HashAlgorithmName.SHA256)));
        return path;
    }
}
