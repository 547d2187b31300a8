using Granary.Protos;

namespace Granary.Streams.Reading;

/// <summary>An event for watchers that did not request the previous key-value.</summary>
internal static class EventWithoutPrevKv
{
    public static Event Of(Event full) => full.PrevKv is null ? full : new Event { Type = full.Type, Kv = full.Kv };
}
