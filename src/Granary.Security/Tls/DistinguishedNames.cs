using System.Formats.Asn1;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Granary.Security.Tls;

/// <summary>Reads X.500 names, including multi-valued ones such as <c>CN=root+UID=7</c>, which .NET's own API does not open.</summary>
internal static class DistinguishedNames
{
    private const string CommonNameOid = "2.5.4.3";

    /// <summary>Returns the subject's common name, or null. As in Go, the last of several counts.</summary>
    public static string? CommonName(X509Certificate2 certificate) => Attributes(certificate.SubjectName.RawData).FindLast(static attribute => attribute.Oid == CommonNameOid).Value;

    /// <summary>Returns a name's attributes without their order, case and string types, which tools change when they copy a CA's name into a CRL.</summary>
    public static HashSet<string> Canonical(ReadOnlyMemory<byte> name) => [.. Attributes(name).Select(static attribute => $"{attribute.Oid}={attribute.Value.Trim().ToUpperInvariant()}")];

    private static List<(string Oid, string Value)> Attributes(ReadOnlyMemory<byte> name)
    {
        var attributes = new List<(string Oid, string Value)>();
        try
        {
            for (var sets = new AsnReader(name, AsnEncodingRules.BER).ReadSequence(); sets.HasData;)
            {
                for (var set = sets.ReadSetOf(); set.HasData;)
                {
                    var attribute = set.ReadSequence();
                    var oid = attribute.ReadObjectIdentifier();
                    var encoding = (UniversalTagNumber)attribute.PeekTag().TagValue switch
                    {
                        UniversalTagNumber.BMPString => Encoding.BigEndianUnicode,
                        UniversalTagNumber.T61String when !System.Text.Unicode.Utf8.IsValid(attribute.PeekContentBytes().Span) => Encoding.Latin1,
                        _ => Encoding.UTF8,
                    };
                    attributes.Add((oid, encoding.GetString(attribute.PeekContentBytes().Span)));
                }
            }

            return attributes;
        }
        catch (AsnContentException)
        {
            return [];
        }
    }
}
