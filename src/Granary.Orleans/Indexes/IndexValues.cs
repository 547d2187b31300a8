using System.Collections;
using System.Globalization;
using System.Text;

namespace Granary.Orleans.Indexes;

/// <summary>Encodes indexed values as text whose UTF-8 bytes sort as the values do. It is a stored format.</summary>
/// <remarks>A letter for the kind comes first. The <see cref="Terminator"/> occurs only at the end, and sorts before all else.</remarks>
internal static class IndexValues
{
    public const char Terminator = '!';
    public const char TextKind = 's';
    public const int MaxTextBytes = 1024;

    // It precedes the hexadecimal code of each character up to itself.
    private const char Escape = '"';

    // The exponents of all numbers are within this distance of zero.
    private const int ExponentOffset = 500;

    /// <summary>Returns the values of a selector's result: none for null, and the elements of a collection.</summary>
    public static IEnumerable<object> Flatten(object? selected) => selected switch
    {
        null => [],
        IEnumerable many and not string => many.OfType<object>(),
        _ => [selected],
    };

    /// <exception cref="ArgumentException">The value has another type, or is too long.</exception>
    public static string Encode(object value) => value switch
    {
        string or char => EncodePrefix($"{value}"),
        bool flag => flag ? "b1" : "b0",
        Guid id => $"g{id:N}",
        DateTime time => Date(time.Kind == DateTimeKind.Local ? time.ToUniversalTime() : time),
        DateTimeOffset time => Date(time.UtcDateTime),
        DateOnly day => Date(day.ToDateTime(TimeOnly.MinValue)),
        Enum member => Number(member.ToString("D")),
        IConvertible number when number.GetTypeCode() is >= TypeCode.SByte and <= TypeCode.Decimal =>
            Number(number.ToString(CultureInfo.InvariantCulture)),
        _ => throw new ArgumentException($"An index takes strings, numbers, dates, Guids, enums and Booleans, but not {value.GetType()}."),
    } + Terminator;

    /// <summary>Returns what the encodings of all strings with a prefix start with.</summary>
    public static string EncodePrefix(string text)
    {
        var bytes = Encoding.UTF8.GetByteCount(text);
        if (bytes > MaxTextBytes)
        {
            throw new ArgumentException($"An indexed string may have {MaxTextBytes} bytes as UTF-8, but this one has {bytes}.");
        }

        // An unpaired surrogate becomes the replacement character, as in the stored state.
        var encoded = new StringBuilder().Append(TextKind);
        foreach (var rune in text.EnumerateRunes())
        {
            encoded.Append(rune.Value > Escape ? rune.ToString() : $"{Escape}{rune.Value:x2}");
        }

        return encoded.ToString();
    }

    public static string DescribeKind(char kind) => kind switch
    {
        TextKind => "strings",
        'b' => "Booleans",
        'g' => "Guids",
        'd' => "dates",
        _ => "numbers or enums",
    };

    private static string Date(DateTime time) => time.ToString("'d'yyyy-MM-dd'T'HH:mm:ss.fffffff", CultureInfo.InvariantCulture);

    // All numeric types share one order: by sign, then by decimal exponent, and then by digits. Those of a negative number are inverted.
    private static string Number(string text)
    {
        if (text is "-Infinity" or "Infinity" or "NaN")
        {
            return text == "-Infinity" ? "na" : text == "Infinity" ? "ne" : "nf";
        }

        var parts = text.TrimStart('-').Split('E');
        var digits = parts[0].Replace(".", "", StringComparison.Ordinal);
        var significant = digits.TrimStart('0');
        if (significant.Length == 0)
        {
            return "nc";
        }

        var exponent = parts[0].Split('.')[0].Length - (digits.Length - significant.Length);
        exponent += parts is [_, var power] ? int.Parse(power, CultureInfo.InvariantCulture) : 0;
        var magnitude = string.Create(CultureInfo.InvariantCulture, $"{exponent + ExponentOffset:000}{significant.TrimEnd('0')}");
        return text[0] == '-' ? $"nb{string.Concat(magnitude.Select(static digit => (char)('9' - digit + '0')))}~" : $"nd{magnitude}";
    }
}
