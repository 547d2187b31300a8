using Google.Protobuf;

namespace Granary.TestSupport;

/// <summary>Encodes the keys and values of tests. Suites import it statically.</summary>
public static class Utf8Text
{
    public static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);
}
