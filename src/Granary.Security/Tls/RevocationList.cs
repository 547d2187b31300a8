using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Granary.Security.Tls;

/// <summary>The certificate revocation lists (RFC 5280) of one file. As in etcd, their signatures and dates are not checked: the operator chose the file.</summary>
internal sealed class RevocationList
{
    private const string PemLabel = "X509 CRL";
    private const string AuthorityKeyOid = "2.5.29.35";

    private static readonly Asn1Tag ExtensionsTag = new(TagClass.ContextSpecific, 0, isConstructed: true);

    private readonly ILookup<string, Entry> _bySerial;

    private RevocationList(IEnumerable<Entry> entries) => _bySerial = entries.ToLookup(static entry => entry.Serial);

    public static RevocationList Empty { get; } = new([]);

    /// <summary>Parses one list in DER, or any number in PEM.</summary>
    /// <exception cref="FormatException">The bytes are not a certificate revocation list.</exception>
    public static RevocationList Parse(byte[] bytes)
    {
        try
        {
            var lists = Pem.Blocks(bytes).Where(static block => block.Label == PemLabel).Select(static block => block.Der);
            return new RevocationList(lists.DefaultIfEmpty(bytes).SelectMany(Entries));
        }
        catch (Exception exception) when (exception is AsnContentException or CryptographicException)
        {
            throw new FormatException("it is not a certificate revocation list in PEM or DER");
        }
    }

    /// <summary>Returns why a chain is revoked, or null.</summary>
    /// <param name="chain">The certificates from the leaf to the trusted CA. A root cannot revoke itself, so its own serial number is ignored.</param>
    public string? Error(IReadOnlyList<X509Certificate2> chain) =>
        chain.Where((certificate, i) => i == 0 || i < chain.Count - 1 || certificate.Subject != certificate.Issuer).FirstOrDefault(Contains) is { } revoked
            ? $"the certificate with serial number {revoked.SerialNumber} is revoked"
            : null;

    // A serial number is unique only within one CA, which a key identifier names best. Without one, the CRL's issuer need only be a part of the
    // certificate's: Go's tools drop attributes such as emailAddress when they write a CRL.
    private bool Contains(X509Certificate2 certificate) => _bySerial[Convert.ToHexString(certificate.SerialNumberBytes.Span)].Any(entry =>
        entry.IssuerKey is not null && KeyIdentifier(certificate.Extensions[AuthorityKeyOid]?.RawData) is { } key
            ? key == entry.IssuerKey
            : entry.Issuer.IsSubsetOf(DistinguishedNames.Canonical(certificate.IssuerName.RawData)));

    private static List<Entry> Entries(byte[] encoded)
    {
        var list = new AsnReader(encoded, AsnEncodingRules.DER).ReadSequence().ReadSequence();

        // The optional version, then the signature algorithm.
        Skip(list, Asn1Tag.Integer);
        list.ReadSequence();
        var issuer = DistinguishedNames.Canonical(list.ReadEncodedValue());

        // The time of this update, then optionally that of the next.
        list.ReadEncodedValue();
        Skip(list, Asn1Tag.UtcTime);
        Skip(list, Asn1Tag.GeneralizedTime);
        var serials = new List<string>();
        for (var revoked = Has(list, Asn1Tag.Sequence) ? list.ReadSequence() : null; revoked is { HasData: true };)
        {
            serials.Add(Convert.ToHexString(revoked.ReadSequence().ReadIntegerBytes().Span));
        }

        string? issuerKey = null;
        for (var extensions = Has(list, ExtensionsTag) ? list.ReadSequence(ExtensionsTag).ReadSequence() : null; extensions is { HasData: true };)
        {
            var extension = extensions.ReadSequence();
            if (extension.ReadObjectIdentifier() == AuthorityKeyOid)
            {
                Skip(extension, Asn1Tag.Boolean);
                issuerKey = KeyIdentifier(extension.ReadOctetString());
            }
        }

        return serials.ConvertAll(serial => new Entry(serial, issuer, issuerKey));
    }

    private static string? KeyIdentifier(byte[]? extension) =>
        extension is not null && new X509AuthorityKeyIdentifierExtension(extension).KeyIdentifier is { } identifier ? Convert.ToHexString(identifier.Span) : null;

    private static bool Has(AsnReader reader, Asn1Tag tag) => reader.HasData && reader.PeekTag().HasSameClassAndValue(tag);

    private static void Skip(AsnReader reader, Asn1Tag optional)
    {
        if (Has(reader, optional))
        {
            reader.ReadEncodedValue();
        }
    }

    private sealed record Entry(string Serial, HashSet<string> Issuer, string? IssuerKey);
}
