using System.Text;
using System.Text.RegularExpressions;

namespace Granary.Orleans.Serialization;

/// <summary>The markers at the start of a JSON object: <c>$id</c> and <c>$type</c>.</summary>
/// <remarks>
/// A type's name may end with annotations, such as <c>, Comparer=OrdinalIgnoreCase</c>. Json.NET allows no further member in a collection,
/// but takes these for attributes of the assembly's name, and ignores them.
/// </remarks>
internal readonly partial record struct Header(int Start, string? Id, string? TypeName, string? Annotations)
{
    /// <summary>At the root of a text that has its objects' fields. Without it, the text has their properties.</summary>
    public const string Format = "Format";

    /// <summary>The comparer of a set or a dictionary.</summary>
    public const string Comparer = "Comparer";

    /// <summary>The same ID on each copy of a shared collection to which Json.NET cannot read a reference, such as an array.</summary>
    public const string Shared = "Shared";

    /// <summary>The ID of the collection behind a read-only view.</summary>
    public const string Wraps = "Wraps";

    /// <summary>On the items of an application's collection, the ID of the object with its fields. On that object, <c>here</c>.</summary>
    public const string Fields = "Fields";

    /// <summary>The dimensions of an empty array that has several, such as <c>0x3</c>.</summary>
    public const string Lengths = "Lengths";

    /// <summary>At the root, the number of the application's last <see cref="StateUpgrade"/>.</summary>
    public const string Upgrades = "Upgrades";

    public static string Annotation(string name, string value) => $", {name}={value}";

    /// <summary>Returns the header that has only the value of <c>$type</c>.</summary>
    public static Header Of(string? annotatedName)
    {
        var first = annotatedName is null ? Match.Empty : FirstAnnotation().Match(annotatedName);
        return first.Success
            ? new Header(Start: 0, Id: null, annotatedName![..first.Index], annotatedName[first.Index..])
            : new Header(Start: 0, Id: null, annotatedName, Annotations: null);
    }

    /// <summary>Whether a reader might take a member or a key at the start of an object for a marker.</summary>
    public static bool IsMarker(string name) => name is "$id" or "$ref" or "$type" or "$values";

    /// <summary>Whether a text starts with the annotation <see cref="Format"/>.</summary>
    public static bool HasFormat(ReadOnlySpan<byte> text) =>
        FormatAtStart().IsMatch(Encoding.UTF8.GetString(text[..Math.Min(text.Length, 2048)]));

    /// <summary>Removes the annotations with IDs of another text. The collection then is a copy of its items.</summary>
    public static string WithoutSharing(string annotatedName) => Sharing().Replace(annotatedName, "");

    public string? Find(string annotation)
    {
        foreach (var part in Annotations.AsSpan().Split(", "))
        {
            var text = Annotations.AsSpan(part);
            if (text.StartsWith(annotation, StringComparison.Ordinal) && text[annotation.Length..] is ['=', .. var value])
            {
                return value.ToString();
            }
        }

        return null;
    }

    [GeneratedRegex($$"""^\s*\{\s*("\$id":\s*"1",\s*)?"\$type":\s*"[^"]*, {{Format}}=""")]
    private static partial Regex FormatAtStart();

    [GeneratedRegex($", (?:{Format}|{Comparer}|{Shared}|{Wraps}|{Fields}|{Lengths})=")]
    private static partial Regex FirstAnnotation();

    [GeneratedRegex($", (?:{Shared}|{Wraps})=[^,]*")]
    private static partial Regex Sharing();
}
