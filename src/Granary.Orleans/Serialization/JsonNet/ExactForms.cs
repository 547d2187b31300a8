using System.Data;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;
using System.Xml;
using System.Xml.Linq;
using Newtonsoft.Json.Linq;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>The values of .NET of which Json.NET's form would lose a part. Their text has the member <c>#exact</c> instead.</summary>
internal static class ExactForms
{
    private const string Name = "#exact";

    private static readonly Type[] Types =
    [
        typeof(Uri), typeof(Regex), typeof(TimeZoneInfo), typeof(XElement), typeof(XDocument), typeof(XmlElement), typeof(XmlDocument),
        typeof(DataTable), typeof(DataSet),
    ];

    public static bool Has(Type type) => Types.Contains(type);

    /// <summary>Returns null if Json.NET's form is enough.</summary>
    /// <param name="writer">The write.</param>
    /// <param name="value">The value.</param>
    /// <param name="readBack">Returns what Json.NET reads from its own form, or null.</param>
    public static string? Write(StateWriter writer, object value, Func<object?> readBack)
    {
        if (value is DataTable or DataSet && SchemaOf(value) != SchemaOf(readBack()))
        {
            throw writer.Refusal("Its table would read back with another name or other columns. Use a list of records.");
        }

        var exact = value switch
        {
            Uri { IsAbsoluteUri: true, IsFile: true } uri when readBack() is not Uri { IsAbsoluteUri: true } => uri.OriginalString,
            Regex regex when regex.MatchTimeout != Regex.InfiniteMatchTimeout => regex.MatchTimeout.ToString(),
            TimeZoneInfo zone when zone.GetAdjustmentRules() is not [] =>
                TimeZoneInfo.TryFindSystemTimeZoneById(zone.Id, out var known) && known.Equals(zone) ? zone.Id : zone.ToSerializedString(),
            XNode or XmlNode when XmlOf(value) is var xml && xml != XmlOf(readBack()) => xml,
            _ => null,
        };
        if (exact is null)
        {
            return null;
        }

        // Json.NET still reads a regular expression.
        JObject text = value is Regex pattern ? new() { ["Pattern"] = pattern.ToString(), ["Options"] = (int)pattern.Options } : [];
        text[Name] = exact;
        return text.ToString(Newtonsoft.Json.Formatting.None);
    }

    /// <summary>Returns null if the text has Json.NET's form.</summary>
    public static object? Read(ReadOnlySpan<byte> text, Type type)
    {
        var json = text.IndexOf("\"#exact\""u8) >= 0 && Has(type) ? JsonElement.Parse(text) : default;
        if (json.ValueKind != JsonValueKind.Object || !json.TryGetProperty(Name, out var member) || member.GetString() is not { } exact)
        {
            return null;
        }

        return type.Name switch
        {
            nameof(Uri) => new Uri(exact, UriKind.Absolute),
            nameof(Regex) => new Regex(
                json.GetProperty("Pattern").GetString()!,
                (RegexOptions)json.GetProperty("Options").GetInt32(),
                TimeSpan.Parse(exact, CultureInfo.InvariantCulture)),
            nameof(TimeZoneInfo) when exact.EndsWith(';') => TimeZoneInfo.FromSerializedString(exact),
            nameof(TimeZoneInfo) => TimeZoneInfo.FindSystemTimeZoneById(exact),
            nameof(XElement) => XElement.Parse(exact, LoadOptions.PreserveWhitespace),
            nameof(XDocument) => XDocument.Parse(exact, LoadOptions.PreserveWhitespace),
            nameof(XmlElement) => ParseDocument(exact).DocumentElement,
            nameof(XmlDocument) => ParseDocument(exact),
            _ => null,
        };
    }

    private static XmlDocument ParseDocument(string xml)
    {
        var document = new XmlDocument { PreserveWhitespace = true };
        document.LoadXml(xml);
        return document;
    }

    private static string? XmlOf(object? value)
    {
        if (value is not XNode node)
        {
            return (value as XmlNode)?.OuterXml;
        }

        if (node is XDocument { Root: null })
        {
            return "";
        }

        // ToString would replace a carriage return.
        var text = new StringBuilder((node as XDocument)?.Declaration?.ToString());
        using (var writer = XmlWriter.Create(text, new() { OmitXmlDeclaration = true, NewLineHandling = NewLineHandling.Entitize }))
        {
            node.WriteTo(writer);
        }

        return text.ToString();
    }

    private static string? SchemaOf(object? value) => value switch
    {
        DataSet set => string.Join('\n', set.Tables.Cast<DataTable>().Select(SchemaOf)),
        DataTable table => table.TableName + string.Concat(table.Columns.Cast<DataColumn>().Select(static one => (one, one.DataType))),
        _ => null,
    };
}
