using System.Security.Cryptography.X509Certificates;

namespace Granary.Platform;

// Granary.Client compiles this file too, so that it depends on no part of the server.
internal static class TlsKeys
{
    /// <summary>
    /// Returns a certificate whose key the system's TLS can use, in place of one that was read from PEM. SChannel runs in another process,
    /// and cannot use a key that exists only in memory. A key from PKCS#12 is stored in a temporary container.
    /// </summary>
    public static X509Certificate2 MakeUsable(X509Certificate2 certificate)
    {
        if (!OperatingSystem.IsWindows())
        {
            return certificate;
        }

        using (certificate)
        {
            return X509CertificateLoader.LoadPkcs12(certificate.Export(X509ContentType.Pkcs12), password: null);
        }
    }
}
