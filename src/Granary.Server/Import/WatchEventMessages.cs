using Granary.Client;
using Granary.Protos;

namespace Granary.Server.Import;

/// <summary>Converts the client's watch events to the protobuf messages that the store and the target accept.</summary>
internal static class WatchEventMessages
{
    /// <summary>Returns the message, which shares the memory of the event's key and value.</summary>
    public static Event ToMessage(this WatchEvent change) => new()
    {
        Type = change.IsDeletion ? Event.Types.EventType.Delete : Event.Types.EventType.Put,
        Kv = new Protos.KeyValue
        {
            Key = change.Key.Wrapped,
            Value = change.Value.Wrapped,
            CreateRevision = change.KeyValue.CreateRevision,
            ModRevision = change.KeyValue.ModRevision,
            Version = change.KeyValue.Version,
            Lease = change.KeyValue.LeaseId,
        },
    };
}
