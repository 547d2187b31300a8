using Granary.Protos;

namespace Granary.Client;

/// <summary>A change to one key.</summary>
public sealed record WatchEvent
{
    /// <summary>True for a deletion, false for a put.</summary>
    public required bool IsDeletion { get; init; }

    /// <summary>
    /// The key-value after the change. For a deletion it contains only the key and, in <see cref="KeyValue.ModRevision"/>, the revision.
    /// </summary>
    public required KeyValue KeyValue { get; init; }

    /// <summary>
    /// The key-value before the change. Null if it was not requested, the key did not exist, or that version has been compacted.
    /// </summary>
    public KeyValue? Previous { get; init; }

    /// <summary>The key.</summary>
    public Bytes Key => KeyValue.Key;

    /// <summary>The new value. It is empty for a deletion.</summary>
    public Bytes Value => KeyValue.Value;

    /// <summary>The revision of the change.</summary>
    public long Revision => KeyValue.ModRevision;

    internal static WatchEvent Of(Event message) => new()
    {
        IsDeletion = message.Type == Event.Types.EventType.Delete,
        KeyValue = KeyValue.Of(message.Kv),
        Previous = KeyValue.OfOrNull(message.PrevKv),
    };

    internal Event ToMessage() => new()
    {
        Type = IsDeletion ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
        Kv = KeyValue.ToMessage(),
        PrevKv = Previous?.ToMessage(),
    };
}
