using System.Buffers;
using System.Globalization;
using System.Text.Json;

namespace Granary.Orleans.Serialization.Values;

/// <summary>Finds the values that a read accepts only because Json.NET does, such as 12.99 or true for an integer.</summary>
internal static class ExactScalars
{
    /// <summary>Returns what the value's type takes, or null if the token is exactly such a value.</summary>
    public static string? ExpectedInstead(in Utf8JsonReader entered, object? value)
    {
        var code = Convert.GetTypeCode(value);
        var isFlag = entered.TokenType is JsonTokenType.True or JsonTokenType.False;
        var isInexact = code is >= TypeCode.SByte and <= TypeCode.UInt64 && entered.TokenType == JsonTokenType.Number
            && !(entered.TryGetDecimal(out var number) && number == Convert.ToDecimal(value, CultureInfo.InvariantCulture));
        return value switch
        {
            // An enum's text is its number only if it has no names for it.
            Enum member when isFlag || isInexact || ($"{member}" == $"{member:D}" && !IsNoFlag(member)) =>
                $"one of {string.Join(", ", Enum.GetNames(member.GetType()).Select(static name => $"\"{name}\""))}",
            bool when entered.TokenType == JsonTokenType.Number => "true or false",
            _ when isInexact => "a whole number",
            _ when isFlag && code is >= TypeCode.SByte and <= TypeCode.Decimal => "a number",
            _ => null,
        };
    }

    /// <summary>Returns the JSON of the value if the token is something else, as "12,50" for 1250, or "24:00:00" for 24 days.</summary>
    public static string? ReadInstead(Utf8JsonReader entered, object? value, Action<Utf8JsonWriter, object> write)
    {
        var isText = entered.TokenType == JsonTokenType.String;
        var isUnambiguous = value switch
        {
            null or Enum => true,
            string or char or Guid or byte[] or BinaryData => isText,
            DateTime => isText && entered.TryGetDateTime(out _),
            DateTimeOffset => isText && entered.TryGetDateTime(out var time) && time.Kind != DateTimeKind.Unspecified,
            _ => false,
        };
        if (isUnambiguous)
        {
            return null;
        }

        var text = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(text))
        {
            write(json, value!);
        }

        var read = JsonElement.Parse(text.WrittenSpan);
        return JsonElement.DeepEquals(read, JsonElement.ParseValue(ref entered)) ? null : read.GetRawText();
    }

    private static bool IsNoFlag(Enum member) => $"{member:D}" == "0" && member.GetType().IsDefined(typeof(FlagsAttribute), inherit: false);
}
