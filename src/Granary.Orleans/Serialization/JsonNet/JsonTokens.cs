using System.Globalization;
using System.Text;
using System.Text.Json;
using Granary.Orleans.Serialization.Values;
using Newtonsoft.Json;
using Newtonsoft.Json.Linq;

namespace Granary.Orleans.Serialization.JsonNet;

/// <summary>Keeps the values in a <see cref="JToken"/> that Json.NET reads as a local time or rounds to a double.</summary>
internal static class JsonTokens
{
    /// <summary>Returns the JSON of a string that looks like a time, whose first character is escaped to mark it; otherwise null.</summary>
    public static string? Mark(string? text)
    {
        var mayBeTime = text is [>= '0' and <= '9', _, _, _, '-', _, _, _, _, _, 'T', ..] or ['/', 'D', 'a', 't', 'e', '(', ..];
        return mayBeTime
            ? string.Create(CultureInfo.InvariantCulture, $"\"\\u{(int)text![0]:X4}{JsonConvert.ToString(text[1..])[1..]}")
            : null;
    }

    /// <summary>Corrects the values of a token that Json.NET has read from a text.</summary>
    public static void Correct(JToken token, ReadOnlySpan<byte> text, bool keepsOffsets)
    {
        List<JValue> values = [.. ((token as JContainer)?.Descendants() ?? [token]).OfType<JValue>()];
        List<(JValue Token, object Value)> corrections = [];
        var json = new Utf8JsonReader(text, new JsonReaderOptions { MaxDepth = int.MaxValue, AllowTrailingCommas = true });
        var count = 0;
        while (json.Read())
        {
            var isValue = json.TokenType >= JsonTokenType.String;
            if (isValue && ++count <= values.Count && ExactValue(ref json, values[count - 1].Value, keepsOffsets) is { } exact)
            {
                corrections.Add((values[count - 1], exact));
            }
        }

        // Json.NET drops markers, and a member whose name is repeated.
        if (count == values.Count)
        {
            corrections.ForEach(static one => one.Token.Value = one.Value);
        }
    }

    private static object? ExactValue(ref Utf8JsonReader json, object? read, bool keepsOffsets)
    {
        if (read is DateTime or DateTimeOffset && json.TokenType == JsonTokenType.String)
        {
            if (json.ValueSpan.StartsWith("\\u"u8))
            {
                return JsonStrings.Read(ref json);
            }

            var isLocal = keepsOffsets && read is DateTime { Kind: DateTimeKind.Local };
            return isLocal && json.TryGetDateTimeOffset(out var time) && time.Offset != TimeZoneInfo.Local.GetUtcOffset(time) ? time : null;
        }

        if (read is double rounded && json.TokenType == JsonTokenType.Number && json.TryGetDecimal(out var number))
        {
            var digits = Encoding.UTF8.GetString(json.ValueSpan);
            return digits != JsonConvert.ToString(rounded) && digits == JsonConvert.ToString(number) ? number : null;
        }

        return null;
    }
}
