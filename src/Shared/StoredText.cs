using System.Text;

namespace Granary.Client;

/// <summary>Reads a value that may have been copied from a file, with a byte order mark. Other packages compile this file too.</summary>
internal static class StoredText
{
    public static Bytes AsUtf8(Bytes value) => value.Span switch
    {
        [0xEF, 0xBB, 0xBF, ..] => value.Memory[3..],
        [0xFF, 0xFE, .. var text] => Bytes.FromString(Encoding.Unicode.GetString(text)),
        [0xFE, 0xFF, .. var text] => Bytes.FromString(Encoding.BigEndianUnicode.GetString(text)),
        _ => value,
    };
}
