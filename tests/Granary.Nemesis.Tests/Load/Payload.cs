using System.Globalization;
using System.Text;
using Google.Protobuf;

namespace Granary.Nemesis.Tests.Load;

/// <summary>Converts between the values that clients store and the short names by which a history knows them.</summary>
/// <remarks>
/// A name is <c>WRITER/SIZE</c>. The value is the name, a newline, and incompressible bytes that depend on the name and the key. A history
/// therefore stays small, although every byte that a server returns is compared.
/// </remarks>
internal static class Payload
{
    private const int MaxBytes = 1 << 20;

    private static readonly byte[] Filler = NewFiller();

    public static string Name(int client, int number, int bytes) =>
        string.Create(CultureInfo.InvariantCulture, $"{client}-{number}/{bytes}");

    public static int SizeOf(string name) => name.Length == 0 ? 0 : Math.Max(name.Length + 1, RequestedSize(name));

    public static ByteString Encode(string key, string name)
    {
        var value = new byte[SizeOf(name)];
        Encoding.ASCII.GetBytes(name + "\n", value);
        FillerOf(key, name).CopyTo(value.AsSpan(name.Length + 1));
        return UnsafeByteOperations.UnsafeWrap(value);
    }

    /// <summary>Returns a name that no client has written if the value is damaged. The keys of locks have empty values.</summary>
    public static string Decode(string key, ReadOnlySpan<byte> value)
    {
        if (value.IsEmpty)
        {
            return "";
        }

        var name = Encoding.ASCII.GetString(value[..Math.Max(0, value.IndexOf((byte)'\n'))]);
        return name.Length > 0 && value[(name.Length + 1)..].SequenceEqual(FillerOf(key, name)) ? name : $"a damaged value ({name})";
    }

    private static int RequestedSize(string name) =>
        int.TryParse(name.AsSpan(name.LastIndexOf('/') + 1), CultureInfo.InvariantCulture, out var size) ? Math.Min(size, MaxBytes) : 0;

    private static ReadOnlySpan<byte> FillerOf(string key, string name) =>
        Filler.AsSpan((int)((uint)HashCode.Combine(key, name) % (Filler.Length - MaxBytes)), SizeOf(name) - name.Length - 1);

    private static byte[] NewFiller()
    {
        var bytes = new byte[16 * MaxBytes];
        new Random(0).NextBytes(bytes);
        return bytes;
    }
}
