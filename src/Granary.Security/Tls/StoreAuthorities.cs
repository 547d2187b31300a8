using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Granary.Security.Trust;
using Granary.Settings;

namespace Granary.Security.Tls;

/// <summary>Reads and validates the CAs that a named store trusts instead of the server's.</summary>
internal static class StoreAuthorities
{
    public const string ServerFile = "the server's --trusted-ca-file";

    // Every change of the catalog replicates the CAs of all stores.
    private const int MaxBytes = 8 << 10;

    /// <summary>Reads a PEM file. Whatever else it contains, such as the CA's key, is left out.</summary>
    /// <exception cref="SettingsException">The file cannot be used.</exception>
    public static X509Certificate2Collection Read(string file, string setting) => CertificateFiles.Use(file, setting, static bytes =>
    {
        var authorities = CertificateFiles.Parse(bytes);

        // The parser skips a damaged block, and the store would then disconnect the clients of that CA.
        if (Pem.Text(bytes).AsSpan().Count("-----BEGIN CERTIFICATE-----") > authorities.Count)
        {
            throw new FormatException("one of its certificates is truncated or damaged");
        }

        Check(authorities);
        return authorities;
    });

    /// <exception cref="CryptographicException">One is not a certificate.</exception>
    public static X509Certificate2Collection Load(IEnumerable<ReadOnlyMemory<byte>> encoded) =>
        [.. encoded.Select(static der => X509CertificateLoader.LoadCertificate(der.Span))];

    /// <exception cref="FormatException">A store cannot trust these certificates.</exception>
    public static void Check(X509Certificate2Collection authorities)
    {
        if (authorities.Sum(static authority => authority.RawDataMemory.Length) > MaxBytes)
        {
            throw new FormatException($"the certificates exceed {MaxBytes >> 10} KiB: pass only the CAs of this store's clients");
        }

        if (authorities.FirstOrDefault(static certificate => !CanIssue(certificate)) is { } leaf)
        {
            throw new FormatException($"{leaf.Subject} is not a CA: pass the certificate of its issuer, {leaf.Issuer}");
        }

        if (authorities.All(static authority => authority.NotAfter < DateTime.Now))
        {
            throw new FormatException("every CA has expired, so no client could connect");
        }
    }

    /// <summary>Identifies a CA, also after its certificate has been renewed or cross-signed.</summary>
    public static string KeyOf(X509Certificate2 certificate) => Convert.ToHexString(SHA256.HashData(certificate.GetPublicKey()));

    /// <summary>Describes a CA that is one of the others, or is above or below one. Returns null if there is none.</summary>
    /// <param name="owner">What trusts the others, in words.</param>
    public static string? FindOverlap(X509Certificate2Collection authorities, X509Certificate2Collection others, string owner)
    {
        X509Certificate2Collection all = [.. authorities, .. others];
        foreach (var own in authorities)
        {
            if (others.FirstOrDefault(other => DescendsFrom(own, other, all) || DescendsFrom(other, own, all)) is { } related)
            {
                return $"{own.Subject} is in one chain with {related.Subject} of {owner}, so one CA could issue the clients of both";
            }
        }

        return null;
    }

    // Compares keys and signatures, because the CAs of different tenants often have the same name.
    private static bool DescendsFrom(X509Certificate2 certificate, X509Certificate2 ancestor, X509Certificate2Collection candidates)
    {
        using var chain = new X509Chain { ChainPolicy = ChainTrust.Policy(candidates) };
        chain.Build(certificate);
        foreach (var link in chain.ChainElements)
        {
            if (link.Certificate.GetPublicKey().AsSpan().SequenceEqual(ancestor.GetPublicKey()))
            {
                return true;
            }

            if (link.ChainElementStatus.Any(static status => status.Status.HasFlag(X509ChainStatusFlags.NotSignatureValid)))
            {
                return false;
            }
        }

        return false;
    }

    // Old roots have no basic constraints, and a self-signed client certificate is its own CA.
    private static bool CanIssue(X509Certificate2 certificate) => certificate.Subject == certificate.Issuer
        || certificate.Extensions.OfType<X509BasicConstraintsExtension>().Any(static constraints => constraints.CertificateAuthority);
}
