namespace Granary.Streams.Reading;

internal enum CursorState
{
    /// <summary>The cursor has not been added to a fan-out yet.</summary>
    New,

    /// <summary>The cursor is in the live group, and receives each commit as it is dispatched.</summary>
    Live,

    /// <summary>The cursor waits for a catch-up pass, or is in one.</summary>
    Lagging,

    /// <summary>The cursor's buffer has no capacity. Nothing is read for it until it is resumed.</summary>
    Paused,

    /// <summary>The cursor was removed. Any work in progress for it is discarded.</summary>
    Closed,
}
