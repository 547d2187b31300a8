using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Text.RegularExpressions;
using Google.Protobuf;

namespace Granary.Gateway.Json;

/// <summary>Parses JSON numbers and bytes as Go's protobuf library does.</summary>
internal static partial class JsonScalars
{
    private const int MaxDigits = 20;
    private const string Alphanumeric = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";

    private static readonly SearchValues<char> StandardDigits = SearchValues.Create(Alphanumeric + "+/");
    private static readonly SearchValues<char> UrlDigits = SearchValues.Create(Alphanumeric + "-_");

    /// <summary>Parses an integer in any JSON notation; null for anything else, or if it has too many digits for 64 bits.</summary>
    public static decimal? Integer(string text)
    {
        var parts = Number().Match(text);
        if (!parts.Success || !int.TryParse(parts.Groups["exponent"].Value is { Length: > 0 } given ? given : "0", CultureInfo.InvariantCulture, out var exponent))
        {
            return null;
        }

        var fraction = parts.Groups["fraction"].Value;
        var digits = (parts.Groups["whole"].Value + fraction).TrimStart('0');
        var significant = digits.TrimEnd('0');
        long zeros = (long)exponent - fraction.Length + digits.Length - significant.Length;
        if (significant.Length == 0)
        {
            return 0;
        }

        return zeros < 0 || significant.Length + zeros > MaxDigits
            ? null
            : decimal.Parse($"{parts.Groups["minus"].Value}{significant}{new string('0', (int)zeros)}", CultureInfo.InvariantCulture);
    }

    /// <summary>
    /// Decodes base64 as Go does: either alphabet, but not both in one text, with the correct padding or none. Line breaks and the bits after the last byte are
    /// ignored.
    /// </summary>
    public static bool TryDecode(string text, out ByteString bytes)
    {
        bytes = ByteString.Empty;
        var digits = text.Replace("\r", "", StringComparison.Ordinal).Replace("\n", "", StringComparison.Ordinal);
        if (text.Length % 4 == 0)
        {
            var unpadded = digits.TrimEnd('=');
            if (digits.Length % 4 != 0 || digits.Length - unpadded.Length > 2)
            {
                return false;
            }

            digits = unpadded;
        }

        if (digits.Length % 4 == 1 || digits.AsSpan().ContainsAnyExcept(digits.AsSpan().ContainsAny('-', '_') ? UrlDigits : StandardDigits))
        {
            return false;
        }

        // The library requires the bits after the last byte to be zero. Extra digits make them part of another byte, which is then cut off.
        var whole = digits.PadRight((digits.Length + 3) / 4 * 4, 'A').Replace('+', '-').Replace('/', '_');
        bytes = UnsafeByteOperations.UnsafeWrap(Base64Url.DecodeFromChars(whole).AsMemory(0, digits.Length * 3 / 4));
        return true;
    }

    [GeneratedRegex(@"\A(?<minus>-?)(?<whole>0|[1-9][0-9]*)(\.(?<fraction>[0-9]+))?([eE](?<exponent>[+-]?[0-9]+))?\z", RegexOptions.ExplicitCapture)]
    private static partial Regex Number();
}
