using System.Text;
using Google.Protobuf;
using Granary.Mvcc.Keys;
using Orleans.Runtime;

namespace Granary.Streams;

/// <summary>The names of the streams of <see cref="Commit"/> items.</summary>
public static class CommitStream
{
    /// <summary>The name of the stream provider for applications.</summary>
    public const string ProviderName = "granary";

    /// <summary>
    /// Starts the namespace of an implicit subscription with one grain per key. With
    /// <c>[ImplicitStreamSubscription(CommitStream.KeysUnder + "jobs/")]</c>, grain <c>17</c> subscribes to the key <c>jobs/17</c>.
    /// </summary>
    public const string KeysUnder = "granary-keys-under:";

    /// <summary>
    /// Starts the namespace of an implicit subscription with one grain per path segment. With
    /// <c>[ImplicitStreamSubscription(CommitStream.PrefixesUnder + "teams/")]</c>, grain <c>a</c> subscribes to the prefix <c>teams/a/</c>.
    /// </summary>
    public const string PrefixesUnder = "granary-prefixes-under:";

    internal const string WatchNamespace = "granary-watches";

    private static ReadOnlySpan<byte> KeyNamespace => "granary-key"u8;

    private static ReadOnlySpan<byte> PrefixNamespace => "granary-prefix"u8;

    /// <summary>Returns the ID of the stream of one key's changes.</summary>
    /// <exception cref="ArgumentException">The key is empty.</exception>
    public static StreamId OfKey(string key) => OfKey(Encoding.UTF8.GetBytes(key));

    /// <inheritdoc cref="OfKey(string)"/>
    public static StreamId OfKey(ReadOnlySpan<byte> key) => key.IsEmpty
        ? throw new ArgumentException("A key cannot be empty. For all keys, use CommitStream.OfPrefix(\"\").", nameof(key))
        : StreamId.Create(KeyNamespace, key);

    /// <summary>Returns the ID of the stream of the changes under a prefix. The empty prefix covers all keys.</summary>
    public static StreamId OfPrefix(string prefix) => OfPrefix(Encoding.UTF8.GetBytes(prefix));

    /// <inheritdoc cref="OfPrefix(string)"/>
    public static StreamId OfPrefix(ReadOnlySpan<byte> prefix) =>
        // Only Orleans' overload for strings accepts an empty key.
        prefix.IsEmpty ? StreamId.Create(Encoding.UTF8.GetString(PrefixNamespace), "") : StreamId.Create(PrefixNamespace, prefix);

    /// <summary>Returns the ID of a silo's watch stream, to which only its watch hub can subscribe.</summary>
    internal static StreamId WatchesOf(SiloAddress silo) => StreamId.Create(WatchNamespace, silo.ToParsableString());

    /// <summary>Names the stream of a key or a prefix for people.</summary>
    internal static string Describe(StreamId stream) =>
        $"{(IsOfPrefix(stream) ? "prefix" : "key")} {KeyText.Quoted(UnsafeByteOperations.UnsafeWrap(stream.Key))}";

    internal static bool IsOfWatches(StreamId stream) => stream.GetNamespace() == WatchNamespace;

    internal static bool IsOfPrefix(StreamId stream) => stream.Namespace.Span.SequenceEqual(PrefixNamespace);

    /// <summary>Whether a stream is that of a key or a prefix.</summary>
    internal static bool IsKeyStream(StreamId stream) => IsOfPrefix(stream) || stream.Namespace.Span.SequenceEqual(KeyNamespace);

    internal static KeyRange KeysOf(StreamId stream)
    {
        var key = UnsafeByteOperations.UnsafeWrap(stream.Key);
        return IsOfPrefix(stream) ? KeyRange.OfPrefix(key) : new KeyRange(key, ByteString.Empty);
    }
}
