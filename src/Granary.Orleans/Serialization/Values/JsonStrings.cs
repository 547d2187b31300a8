using System.Buffers;
using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace Granary.Orleans.Serialization.Values;

/// <summary>Writes and reads any string. System.Text.Json replaces half a surrogate pair, which a substring can end with.</summary>
internal static class JsonStrings
{
    public static bool IsValid(ReadOnlySpan<char> text)
    {
        while (text.IndexOfAnyInRange('\uD800', '\uDFFF') is >= 0 and var surrogate)
        {
            if (Rune.DecodeFromUtf16(text[surrogate..], out _, out _) != OperationStatus.Done)
            {
                return false;
            }

            text = text[(surrogate + 2)..];
        }

        return true;
    }

    public static void Write(Utf8JsonWriter json, string text)
    {
        // The writer would also take twelve bytes for an emoji.
        if (!text.AsSpan().ContainsAnyInRange('\uD800', '\uDFFF'))
        {
            json.WriteStringValue(text);
            return;
        }

        var keepsSurrogates = IsValid(text);
        var escaped = new StringBuilder("\"");
        foreach (var character in text)
        {
            if (character is < ' ' or '"' or '\\' || (char.IsSurrogate(character) && !keepsSurrogates))
            {
                escaped.Append(CultureInfo.InvariantCulture, $"\\u{(int)character:X4}");
            }
            else
            {
                escaped.Append(character);
            }
        }

        json.WriteRawValue(escaped.Append('"').ToString(), skipInputValidation: true);
    }

    public static string Read(ref Utf8JsonReader json)
    {
        var mayHaveSurrogates = json.ValueIsEscaped && json.ValueSpan.IndexOf("\\uD"u8) >= 0;

        // The escapes of JSON are among those of a regular expression.
        return mayHaveSurrogates ? Regex.Unescape(Encoding.UTF8.GetString(json.ValueSpan)) : json.GetString()!;
    }
}
