using Granary.Protos;

namespace Granary.Streams.Reading;

/// <summary>Roughly what responses and events take in memory, without going through their fields as serialization does.</summary>
internal static class EventSize
{
    /// <summary>A watch response or a stream item, without its events.</summary>
    public const int OfEnvelope = 192;

    // The objects of an event, and of each key-value with its two strings of bytes.
    private const int OfEvent = 56;
    private const int OfKeyValue = 160;

    public static int Of(Event change) => OfEvent + Of(change.Kv) + Of(change.PrevKv);

    /// <summary>The size of an event that is delivered alone.</summary>
    public static int WithEnvelope(Event change) => OfEnvelope + Of(change);

    private static int Of(KeyValue? keyValue) => keyValue is null ? 0 : OfKeyValue + keyValue.Key.Length + keyValue.Value.Length;
}
