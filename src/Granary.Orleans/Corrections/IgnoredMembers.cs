using Granary.Client;
using Newtonsoft.Json.Linq;

namespace Granary.Orleans.Corrections;

/// <summary>Finds the members of a JSON text that a serializer has passed over, such as a misspelled one.</summary>
internal static class IgnoredMembers
{
    /// <summary>Returns the path of the first one; null if there is none, or if the serializer does not use JSON.</summary>
    /// <param name="entered">The text that the serializer has read.</param>
    /// <param name="rewritten">What it has written for the result.</param>
    public static string? First(Bytes entered, Bytes rewritten)
    {
        if (!IsObject(entered) || !IsObject(rewritten))
        {
            return null;
        }

        // Only names are compared, because the serializer may nest a collection differently, or refer to an object that occurs twice.
        var kept = MembersOf(rewritten).Select(static member => member.Name).ToHashSet(StringComparer.OrdinalIgnoreCase);
        return MembersOf(entered).FirstOrDefault(member => !kept.Contains(member.Name) && !MayBeOmitted(member))?.Path;
    }

    private static bool IsObject(Bytes text) => text.Span.TrimStart(" \t\r\n"u8).StartsWith((byte)'{');

    private static IEnumerable<JProperty> MembersOf(Bytes text) => JObject.Parse(text.ToString()).Descendants().OfType<JProperty>();

    private static bool MayBeOmitted(JProperty member) =>
        member.Name.StartsWith('$') || member.Value is JValue { Value: null or false or 0L or 0.0 };
}
