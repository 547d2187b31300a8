using System.Buffers;
using System.Globalization;
using System.Text;
using Google.Protobuf;

namespace Granary.Mvcc.Keys;

/// <summary>Keys and names as text that is safe in a terminal, a log line and an error message.</summary>
public static class KeyText
{
    private const int MaxQuotedBytes = 256;

    /// <summary>The key in quotes, cut off if it is long.</summary>
    public static string Quoted(ByteString key) => key.Length > MaxQuotedBytes ? $"\"{Escape(key.Span[..MaxQuotedBytes])}\"..." : $"\"{Escape(key.Span)}\"";

    /// <summary>Printable UTF-8 as it is, and every other byte as <c>\xHH</c>, as is a backslash that would start such an escape.</summary>
    public static string Escape(ReadOnlySpan<byte> key)
    {
        var text = new StringBuilder(key.Length);
        while (!key.IsEmpty)
        {
            if (Rune.DecodeFromUtf8(key, out var rune, out var length) == OperationStatus.Done && IsPrintable(rune) && !IsEscape(key, out _))
            {
                text.Append(rune);
            }
            else
            {
                foreach (var unit in key[..length])
                {
                    text.Append(CultureInfo.InvariantCulture, $"\\x{unit:x2}");
                }
            }

            key = key[length..];
        }

        return text.ToString();
    }

    /// <summary>The inverse of <see cref="Escape"/>. A backslash that starts no escape stands for itself.</summary>
    public static ByteString Unescape(string text)
    {
        var key = new List<byte>();
        for (ReadOnlySpan<byte> rest = Encoding.UTF8.GetBytes(text); !rest.IsEmpty;)
        {
            var isEscape = IsEscape(rest, out var escaped);
            key.Add(isEscape ? escaped : rest[0]);
            rest = rest[(isEscape ? 4 : 1)..];
        }

        return ByteString.CopyFrom([.. key]);
    }

    private static bool IsEscape(ReadOnlySpan<byte> text, out byte escaped)
    {
        escaped = 0;
        return text is [(byte)'\\', (byte)'x', _, _, ..] && byte.TryParse(text[2..4], NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out escaped);
    }

    private static bool IsPrintable(Rune rune) =>
        Rune.GetUnicodeCategory(rune) is not (UnicodeCategory.Control or UnicodeCategory.Format or UnicodeCategory.LineSeparator or UnicodeCategory.ParagraphSeparator);
}
