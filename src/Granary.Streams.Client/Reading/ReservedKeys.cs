using Google.Protobuf;
using Granary.Mvcc.Keys;

namespace Granary.Streams.Reading;

/// <summary>The keys in which the durable subscriptions of one service are stored.</summary>
internal sealed class ReservedKeys(string root)
{
    /// <summary>The keys of a store's first service, which is the only one whose silos can have replicas.</summary>
    public static readonly ReservedKeys Default = OfService("granary");

    private readonly ByteString _root = ByteString.CopyFromUtf8(root);

    public string Root => root;

    public string Subscriptions => root + "subscriptions/";

    public string ImplicitStarts => root + "implicit/";

    public string Checkpoints => root + "checkpoints/";

    /// <summary>The silos that a store cannot call list their failing and lagging subscriptions here, one key each.</summary>
    public string Reports => root + "reports/";

    /// <summary>An operator's skips wait here, under the name of a silo's report.</summary>
    public string Skips => root + "skips/";

    /// <summary>Holds the ID of the service that uses these keys.</summary>
    public string Service => root + "service";

    /// <summary>Is written after a reset of the store. It is among the subscriptions, because all silos follow those.</summary>
    public string Reset => Subscriptions + "reset";

    public KeyRange AllSubscriptions => Under(Subscriptions);

    /// <param name="segment">The escaped ID of the service.</param>
    public static ReservedKeys OfService(string segment) => new($"{OrleansKeys.Prefix}{segment}/streams/");

    public static KeyRange Under(string prefix) => KeyRange.OfPrefix(ByteString.CopyFromUtf8(prefix));

    public bool Contains(ByteString key) => key.Span.StartsWith(_root.Span);

    /// <summary>Whether a stream omits these keys. Delivering a checkpoint would cause another checkpoint, without end.</summary>
    public bool AreHiddenFrom(KeyRange stream) => !Contains(stream.Start) || stream != AllSubscriptions;
}
