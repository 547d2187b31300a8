using System.Text.RegularExpressions;
using System.Xml.Linq;

namespace Granary.DataProtection;

/// <summary>Separates a key ring from those of other applications whose prefixes start with its own.</summary>
/// <remarks>
/// Earlier releases took all keys under a prefix for one ring, so an application may have protected data with a nested ring's key. Nothing
/// records which. Such a key therefore still unprotects, if it is older than the ring's <i>separation</i>: the creation of its first key
/// by a release with this class. Every key from then on carries that date. No nested key protects new data.
/// </remarks>
internal static partial class NestedRings
{
    // Data protection ignores attributes that it does not know.
    private const string SeparatedAt = "granarySeparatedAt";

    /// <summary>Whether an element belongs to another ring.</summary>
    /// <param name="name">Its key after this ring's prefix.</param>
    public static bool IsNested(string name) => NestedName().IsMatch(name);

    /// <summary>Returns the form in which a new element is stored.</summary>
    /// <param name="element">The new element.</param>
    /// <param name="own">The ring's existing elements, which are read only for a key.</param>
    public static XElement Mark(XElement element, Func<IEnumerable<XElement>> own)
    {
        if (element.Name != "key" || CreationOf(element) is not { } creation)
        {
            return element;
        }

        var marked = new XElement(element);
        marked.SetAttributeValue(SeparatedAt, SeparationOf(own()) ?? creation);
        return marked;
    }

    /// <summary>Returns the nested elements on which the ring's data may depend. It makes their keys expire.</summary>
    public static IEnumerable<XElement> Inherited(IReadOnlyList<XElement> nested, IReadOnlyList<XElement> own)
    {
        var separation = SeparationOf(own) ?? DateTimeOffset.MaxValue;
        var revocations = nested.Where(static element => element.Name == "revocation").ToList();

        // A later revocation of all keys must not reach the ring's own, so the keys that it revokes are left out instead.
        var revokedUpTo = revocations.Where(static one => IdOf(one) == "*").Select(DateOf).Where(date => date >= separation).Max();
        var keys = nested.Where(key => key.Name == "key" && CreationOf(key) < separation && !(CreationOf(key) < revokedUpTo)).ToList();
        foreach (var key in keys)
        {
            key.SetElementValue("activationDate", DateTimeOffset.UnixEpoch);
            key.SetElementValue("expirationDate", DateTimeOffset.UnixEpoch);
        }

        var ids = keys.Concat(own).Select(static key => (string?)key.Attribute("id")).ToHashSet(StringComparer.OrdinalIgnoreCase);
        return keys.Concat(revocations.Where(one => IdOf(one) == "*" ? DateOf(one) < separation : ids.Contains(IdOf(one))));

        static string? IdOf(XElement revocation) => (string?)revocation.Element("key")?.Attribute("id");

        static DateTimeOffset? DateOf(XElement revocation) => (DateTimeOffset?)revocation.Element("revocationDate");
    }

    private static DateTimeOffset? CreationOf(XElement key) => (DateTimeOffset?)key.Element("creationDate");

    private static DateTimeOffset? SeparationOf(IEnumerable<XElement> own) =>
        own.Min(static element => (DateTimeOffset?)element.Attribute(SeparatedAt));

    // A further segment, or the rest of a prefix without a final slash before the name that data protection has chosen.
    [GeneratedRegex(@"/|.(key|revocation)-[0-9a-fTZ-]{32,}\z")]
    private static partial Regex NestedName();
}
