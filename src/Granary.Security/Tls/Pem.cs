using System.Security.Cryptography;
using System.Text;

namespace Granary.Security.Tls;

/// <summary>Splits a PEM file into its blocks.</summary>
internal static class Pem
{
    /// <summary>Decodes a file as an editor may have saved it: UTF-8 or UTF-16, with or without a byte order mark.</summary>
    public static string Text(byte[] file)
    {
        using var reader = new StreamReader(new MemoryStream(file), Encoding.Latin1, detectEncodingFromByteOrderMarks: true);

        // Files that were concatenated without a final newline, or with their byte order marks.
        return reader.ReadToEnd().Replace("-----BEGIN ", "\n-----BEGIN ", StringComparison.Ordinal);
    }

    public static List<(string Label, byte[] Der)> Blocks(byte[] file)
    {
        var blocks = new List<(string Label, byte[] Der)>();
        for (var rest = Text(file).AsSpan(); PemEncoding.TryFind(rest, out var fields); rest = rest[fields.Location.End..])
        {
            blocks.Add((rest[fields.Label].ToString(), Convert.FromBase64String(rest[fields.Base64Data].ToString())));
        }

        return blocks;
    }
}
