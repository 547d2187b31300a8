using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Streams.Reading;

/// <summary>The keys in which durable subscriptions are stored.</summary>
internal static class ReservedKeys
{
    public const string Subscriptions = Root + "subscriptions/";
    public const string ImplicitStarts = Root + "implicit/";
    public const string Checkpoints = Root + "checkpoints/";

    private const string Root = "orleans/granary/streams/";

    public static readonly KeyRange AllSubscriptions = Under(Subscriptions);

    private static readonly ByteString RootBytes = ByteString.CopyFromUtf8(Root);

    public static KeyRange Under(string prefix) => KeyRange.OfPrefix(ByteString.CopyFromUtf8(prefix));

    public static bool Contains(ByteString key) => key.Span.StartsWith(RootBytes.Span);

    /// <summary>Whether a stream omits these keys. Delivering a checkpoint would cause another checkpoint, without end.</summary>
    public static bool AreHiddenFrom(KeyRange stream) => stream != AllSubscriptions;
}
