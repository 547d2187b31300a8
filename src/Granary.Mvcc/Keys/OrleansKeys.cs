using Google.Protobuf;

namespace Granary.Mvcc.Keys;

/// <summary>Recognizes the keys of an Orleans application that matter to the server. The names in them are escaped.</summary>
public static class OrleansKeys
{
    // The state's type, the index's name and the hash of its definition.
    private const int IndexIdSegments = 3;

    public static ByteString Root { get; } = ByteString.CopyFromUtf8("orleans/");

    /// <summary>The key that each restore of an application's store writes, directly after it has raised the revision.</summary>
    public static ByteString Restored { get; } = ByteString.CopyFromUtf8("orleans/granary/restored");

    /// <summary>Whether even an idle application overwrites a key: a heartbeat, a checkpoint, or an index's records or mark.</summary>
    public static bool IsBookkeeping(ReadOnlySpan<byte> key)
    {
        var own = InApplication(key);
        return own.StartsWith("membership/alive/"u8) || own.StartsWith("streams/checkpoints/"u8) || own.SequenceEqual("storage/!indexed"u8)
            || (own.StartsWith("indexes/"u8) && Skip(own, IndexIdSegments).StartsWith("!records/"u8))
            || (own.StartsWith("indexes/"u8) && Skip(own, 1 + IndexIdSegments).StartsWith("builds/"u8));
    }

    /// <summary>Cuts the key of an index's entry or duplicate off before its value. Any other key is returned as it is.</summary>
    public static ByteString WithoutIndexedValue(ByteString key)
    {
        var own = InApplication(key.Span);
        var inIndex = own.StartsWith("indexes/"u8) ? Skip(own, 1 + IndexIdSegments) : [];
        var hasValue = inIndex.StartsWith("entries/"u8) || inIndex.StartsWith("duplicates/"u8);
        return hasValue ? ByteString.CopyFrom(key.Span[..^Skip(inIndex, 1).Length]) : key;
    }

    // What follows the service's or the cluster's ID.
    private static ReadOnlySpan<byte> InApplication(ReadOnlySpan<byte> key) => key.StartsWith("orleans/"u8) ? Skip(key, 2) : [];

    private static ReadOnlySpan<byte> Skip(ReadOnlySpan<byte> key, int segments)
    {
        for (; segments > 0; segments--)
        {
            key = key.IndexOf((byte)'/') is >= 0 and var slash ? key[(slash + 1)..] : [];
        }

        return key;
    }
}
