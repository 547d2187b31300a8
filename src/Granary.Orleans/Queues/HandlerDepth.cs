using Orleans.Runtime;

namespace Granary.Orleans.Queues;

/// <summary>The number of handlers between an outside producer and a call: 0 for that producer, and 1 for its item's handler.</summary>
/// <remarks>It travels in the <see cref="RequestContext"/>, so it also covers the grains that a handler calls.</remarks>
internal static class HandlerDepth
{
    private const string Key = "Granary.HandlerDepth";

    /// <summary>Marks the current flow as the handler of a message.</summary>
    public static void Enter(StoredMessage message) => RequestContext.Set(Key, Math.Min(message.Depth, int.MaxValue - 1) + 1);

    /// <summary>Removes the depth from the copy of a producer's context, and returns it.</summary>
    public static int TakeFrom(Dictionary<string, object>? context) =>
        context is not null && context.Remove(Key, out var value) && value is int depth ? Math.Max(0, depth) : 0;
}
